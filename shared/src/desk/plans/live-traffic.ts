/** Gives live messages priority: a plan starts no items while one of its consumers is behind. */
import { toMilliseconds } from '../../core/duration.ts';
import { textOf } from '../../core/errors.ts';
import type { Desk } from '../core/desk.ts';
import { readCurrentValue } from '../core/traffic.ts';
import { WAIT_PARAMETERS } from './kind.ts';
import type { Plan } from './plan.ts';

const CHECK_INTERVAL_MS = 10_000;

/** If the traffic cannot be read, the plan continues at its rate and its note says so. */
type TrafficStatus = Readonly<{ mustWait: boolean; note?: string }>;

const mustWaitBecause = (reason: string): TrafficStatus => ({
  mustWait: true,
  note: `waiting because ${reason}`,
});

const unreadableTraffic = (reason: string): TrafficStatus => ({
  mustWait: false,
  note: `cannot check live traffic: ${reason}`,
});

export function createLiveTrafficCheck(desk: Desk, { consumers, input }: Plan): () => Promise<TrafficStatus> {
  const maxLiveAge = WAIT_PARAMETERS.maxLiveAge.parse('maxLiveAge', input['maxLiveAge']);
  const maxLateness = WAIT_PARAMETERS.maxLateness.parse('maxLateness', input['maxLateness']);
  // Only the kinds that give a function work have the parameter.
  const watchedConsumers = desk.description.functions.filter(
    ({ consumer }) => 'maxLiveAge' in input && consumers.includes(consumer),
  );
  const checkTraffic = async (): Promise<TrafficStatus> => {
    let trafficStatus: TrafficStatus = { mustWait: false };
    for (const consumerConfig of watchedConsumers) {
      const { consumer } = consumerConfig;
      // A figure that cannot be read must not hide the others.
      const readMetric = (metric: 'oldest' | 'lateness'): Promise<number | undefined> =>
        readCurrentValue(desk, consumerConfig, metric).catch((error: unknown) => {
          trafficStatus = unreadableTraffic(textOf(error));
          return 0;
        });
      const oldestMessageAgeSeconds = await readMetric('oldest');
      if (oldestMessageAgeSeconds === undefined)
        trafficStatus = unreadableTraffic(`${consumer} has no recent sample`);
      else if (oldestMessageAgeSeconds * 1_000 > toMilliseconds(maxLiveAge))
        return mustWaitBecause(`the oldest live message of ${consumer} is older than ${maxLiveAge}`);
      // A queue has no sample while none of its tasks is due.
      const latenessSeconds = (await readMetric('lateness')) ?? 0;
      if (latenessSeconds * 1_000 > toMilliseconds(maxLateness))
        return mustWaitBecause(`the dispatch delay of ${consumer} is over ${maxLateness} (p95)`);
    }
    return trafficStatus;
  };
  let lastCheck: Readonly<{ atMs: number; verdict: TrafficStatus }> | undefined;
  return async () => {
    if (lastCheck === undefined || desk.clock.monotonic() - lastCheck.atMs >= CHECK_INTERVAL_MS) {
      const trafficStatus = await checkTraffic();
      lastCheck = { atMs: desk.clock.monotonic(), verdict: trafficStatus };
    }
    return lastCheck.verdict;
  };
}
