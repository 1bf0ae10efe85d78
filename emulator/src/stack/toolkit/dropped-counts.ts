/** Simulates the log-based metric of dropped messages, by counting the same lines of the functions' output. */
export type DroppedCounts = ReturnType<typeof createDroppedCounts>;

/** JSON escapes the quotes in a value, so the text of a message cannot match. */
const DROPPED_LINE =
  /^\[([a-z0-9-]+)\] \{"severity":"\w+","message":"(?:done|released)",.*?"reason":"(duplicate|stale)"/;
const MINUTE_MS = 60_000;
/** Desk's longest period is 30 days. */
const MAX_POINTS = 30 * 24 * 60;

export function createDroppedCounts(now: () => number) {
  const seriesByKey = new Map<string, { service: string; reason: string; points: [number, number][] }>();
  return {
    add(line: string): void {
      const [, name, reason] = DROPPED_LINE.exec(line) ?? [];
      if (reason === undefined) return;
      const key = `${name} ${reason}`;
      const series = seriesByKey.get(key) ?? { service: `/services/${name}`, reason, points: [] };
      seriesByKey.set(key, series);
      const minuteMs = Math.floor(now() / MINUTE_MS) * MINUTE_MS;
      const lastPoint = series.points.at(-1);
      if (lastPoint?.[0] === minuteMs) lastPoint[1] += 1;
      else if (series.points.push([minuteMs, 1]) > MAX_POINTS) series.points.shift();
    },
    series: () => [...seriesByKey.values()],
    clear: () => seriesByKey.clear(),
  };
}
