/** The messages that each function dropped. Their log-based metric is optional, so a failed read only names its cause. */
import { textOf } from '../../core/errors.ts';
import type { Period, Point } from './cloud.ts';
import type { Deployment } from './deployment.ts';

const sumOf = (points: readonly Point[]): number => points.reduce((sum, [, count]) => sum + count, 0);

/** Reads all functions at once. `countsOf` returns a count for each step since the first drop, if there is one. */
export async function readDropped({ cloud, description }: Deployment, { fromMs, toMs, stepMs }: Period) {
  const seriesOrError = await cloud.dropped(description.project, { fromMs, toMs, stepMs }).catch(textOf);
  const [allSeries, unknown] = typeof seriesOrError === 'string' ? [[], seriesOrError] : [seriesOrError];
  const countsOf = (consumer: string, reason: 'duplicate' | 'stale') => {
    const service = description.functions.find((each) => each.consumer === consumer)?.service;
    const metrics = allSeries.filter((each) => each.reason === reason && service?.endsWith(each.service));
    const points: Point[] = [];
    for (let endMs = fromMs + stepMs; endMs <= toMs; endMs += stepMs) {
      const isInStep = ([atMs]: Point): boolean => atMs > endMs - stepMs && Math.min(atMs, toMs) <= endMs;
      // Two metrics may count the same log lines, so their counts are not added.
      const count = Math.max(0, ...metrics.map((metric) => sumOf(metric.points.filter(isInStep))));
      if (count > 0 || points.length > 0) points.push([endMs, count]);
    }
    return points.length === 0 ? undefined : { points, total: sumOf(points) };
  };
  return { countsOf, unknown };
}
