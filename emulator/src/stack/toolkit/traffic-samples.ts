/** Simulates Cloud Monitoring's subscription metrics. It takes a sample every five seconds and keeps one hour. */
import type { PubsubLook } from '../../pubsub/inspector.ts';

/** `oldest` is in seconds. `acknowledged` and `retried` are rates per second of real time. */
type MetricValues = Readonly<Record<'backlog' | 'oldest' | 'acknowledged' | 'retried', number>>;
type Sample = MetricValues & Readonly<{ atMs: number; acks: number; failures: number }>;

export type Samples = Readonly<{
  /**
   * Returns [time, value] pairs on the stack's clock, oldest first. For `backlog` and `oldest`, the last point is the
   * current value.
   */
  of(subscription: string, series: keyof MetricValues): readonly (readonly [number, number])[];
  close(): Promise<void>;
}>;

const SAMPLE_INTERVAL_SECONDS = 5;
const MAX_SAMPLES = 720;
/**
 * The maximum number of waiting messages whose failures a sample counts, oldest first. The failures of any other
 * message are counted once it leaves the backlog.
 */
const MAX_INSPECTED_MESSAGES = 1_000;

export function startSampling(
  pubsub: PubsubLook | undefined,
  subscriptionNames: readonly string[],
  now: () => number,
): Samples {
  const samplesByName = new Map<string, readonly Sample[]>();
  const samplesIncludingNow = (name: string): readonly Sample[] => {
    const subscriptionSummary = pubsub?.subscriptions().find(({ config }) => config.name === name);
    if (pubsub === undefined || subscriptionSummary === undefined) return [];
    const [atMs, previousSamples, waitingMessages, totals] = [
      now(),
      samplesByName.get(name) ?? [],
      pubsub.waiting(name, MAX_INSPECTED_MESSAGES),
      pubsub.totals(name),
    ];
    const failures = waitingMessages.reduce((sum, each) => sum + each.failures, totals.failures);
    const ratePerSecond = (total: number, previousTotal = 0): number =>
      Math.max(0, total - previousTotal) / SAMPLE_INTERVAL_SECONDS;
    const sample = {
      atMs,
      acks: totals.acks,
      failures,
      backlog: subscriptionSummary.waiting + subscriptionSummary.inFlight,
      oldest: (atMs - (waitingMessages[0]?.publishTimeMs ?? atMs)) / 1_000,
      acknowledged: ratePerSecond(totals.acks, previousSamples.at(-1)?.acks),
      retried: ratePerSecond(failures, previousSamples.at(-1)?.failures),
    };
    // Keep only earlier samples with an older timestamp. If the clock was frozen or reset, an earlier sample can have
    // the same or a later timestamp.
    return [...previousSamples.filter((each) => each.atMs < atMs), sample].slice(-MAX_SAMPLES);
  };
  const timer = setInterval(() => {
    for (const name of subscriptionNames) samplesByName.set(name, samplesIncludingNow(name));
  }, SAMPLE_INTERVAL_SECONDS * 1_000);
  return {
    of(name, series) {
      const samples =
        series === 'backlog' || series === 'oldest'
          ? samplesIncludingNow(name)
          : (samplesByName.get(name) ?? []);
      return samples.map((sample) => [sample.atMs, sample[series]]);
    },
    close: async () => clearInterval(timer),
  };
}
