/** The faults of a chaos run. The seed decides their order, times, targets and durations. Faults may overlap. */
import { setTimeout as sleep } from 'node:timers/promises';
import { randomFrom } from '#shared/testing/engine/random.ts';
import type { Cluster } from './cluster.ts';

export type FaultOptions = Readonly<{
  durationMs: number;
  seed: number;
  leaseMs: number;
  /** Prints each fault and the workers' logs to standard error. */
  verbose: boolean;
}>;

/** Each round injects these faults in random order, about one lease period apart. */
const ROUND = ['kill', 'kill', 'stop', 'stop', 'silence', 'silence', 'outage'] as const;
type Kind = (typeof ROUND)[number] | 'promotion' | 'mongodb restart';

/** Resolves when the last fault has ended, with the number of faults of each kind. */
export async function injectFaults(
  { workers, postgres, mongodb, processFaults }: Cluster,
  { durationMs, seed, leaseMs, verbose }: FaultOptions,
  signal: AbortSignal,
): Promise<ReadonlyMap<Kind, number>> {
  const random = randomFrom(seed);
  const fraction = (): number => random.upTo(1_000) / 1_000;
  const rounds = Math.max(1, Math.round(durationMs / leaseMs / ROUND.length));
  const spanMs = durationMs / rounds;
  const plan = [
    ...Array.from({ length: rounds }, (_, round) =>
      ROUND.map((kind) => ({ kind, atMs: (round + fraction()) * spanMs })),
    ).flat(),
    ...(['promotion', 'mongodb restart'] as const).map((kind) => ({
      kind,
      atMs: (0.25 + fraction() / 2) * durationMs,
    })),
  ];
  const victims = workers.filter(({ role }) => role === 'plain');

  const inject = async ({ kind, atMs }: Readonly<{ kind: Kind; atMs: number }>): Promise<void> => {
    const [victim, size] = [random.pick(victims), fraction()];
    await sleep(atMs, undefined, { signal });
    if (verbose) process.stderr.write(`${new Date().toISOString()} ${kind}\n`);
    const [child, fromMs] = [victim.current(), Date.now()];
    const record = (): void => void processFaults.push({ kind, pid: child.pid, fromMs, untilMs: Date.now() });
    switch (kind) {
      case 'kill':
        await victim.replace();
        return record();
      case 'stop':
        child.kill('SIGSTOP');
        await sleep((0.2 + 2 * size) * leaseMs, undefined, { signal });
        child.kill('SIGCONT');
        return record();
      case 'silence':
        for (const network of victim.networks) network.silence(() => Math.random() < 0.3 + size);
        return record();
      case 'outage': {
        const repairs = workers.flatMap(({ networks }) => networks.map((network) => network.cut()));
        await sleep((1.2 + size) * leaseMs, undefined, { signal });
        return repairs.forEach((repair) => repair());
      }
      case 'promotion':
        return postgres.promote();
      case 'mongodb restart':
        await mongodb.kill();
        return mongodb.restart();
    }
  };
  // Waits for every fault, because a restarting server must be running again before the caller closes it.
  for (const result of await Promise.allSettled([
    ...plan.map(inject),
    sleep(durationMs, undefined, { signal }),
  ]))
    if (result.status === 'rejected') throw result.reason;
  return new Map([...Map.groupBy(plan, ({ kind }) => kind)].map(([kind, { length }]) => [kind, length]));
}
