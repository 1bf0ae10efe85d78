/** Simulates Cloud Monitoring's subscription metrics. It takes a sample every five seconds and keeps one hour. */
import type { PubsubLook } from '../pubsub/look.ts';

/** `oldest` is in seconds. `acknowledged` and `retried` are rates per second of real time. */
type Values = Readonly<Record<'backlog' | 'oldest' | 'acknowledged' | 'retried', number>>;
type Sample = Values & Readonly<{ atMs: number; acks: number; failures: number }>;

export type Samples = Readonly<{
  /**
   * Returns [time, value] pairs on the stack's clock, oldest first. For `backlog` and `oldest`, the last point is the
   * current value.
   */
  of(subscription: string, series: keyof Values): readonly (readonly [number, number])[];
  close(): Promise<void>;
}>;

const EVERY_SECONDS = 5;
const KEPT = 720;
/**
 * Failures are counted for at most this many of the oldest waiting messages. Other messages' failures count when those
 * messages finish.
 */
const LOOKED_AT = 1_000;

export function startSampling(
  pubsub: PubsubLook | undefined,
  names: readonly string[],
  now: () => number,
): Samples {
  const kept = new Map<string, readonly Sample[]>();
  const withPresent = (name: string): readonly Sample[] => {
    const found = pubsub?.subscriptions().find(({ config }) => config.name === name);
    if (pubsub === undefined || found === undefined) return [];
    const [atMs, before, waiting, ended] = [
      now(),
      kept.get(name) ?? [],
      pubsub.waiting(name, LOOKED_AT),
      pubsub.totals(name),
    ];
    const failures = waiting.reduce((sum, each) => sum + each.failures, ended.failures);
    const rate = (total: number, earlier = 0): number => Math.max(0, total - earlier) / EVERY_SECONDS;
    const sample = {
      atMs,
      acks: ended.acks,
      failures,
      backlog: found.waiting + found.inFlight,
      oldest: (atMs - (waiting[0]?.publishTimeMs ?? atMs)) / 1_000,
      acknowledged: rate(ended.acks, before.at(-1)?.acks),
      retried: rate(failures, before.at(-1)?.failures),
    };
    // Drop samples that are not older than this sample, because the clock may be frozen or reset.
    return [...before.filter((each) => each.atMs < atMs), sample].slice(-KEPT);
  };
  const timer = setInterval(() => {
    for (const name of names) kept.set(name, withPresent(name));
  }, EVERY_SECONDS * 1_000);
  return {
    of(name, series) {
      const samples =
        series === 'backlog' || series === 'oldest' ? withPresent(name) : (kept.get(name) ?? []);
      return samples.map((sample) => [sample.atMs, sample[series]]);
    },
    close: async () => clearInterval(timer),
  };
}
