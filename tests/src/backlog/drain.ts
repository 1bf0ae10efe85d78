/** Drains a backlog with healthy handlers, and reports how waiting has harmed its messages. */
import type { AppHandler } from '#shared/app/subscribe.ts';
import { sleep } from '#shared/core/clock.ts';
import { deploy, type DeploymentOptions } from './deployment.ts';
import { type Backlog, GUARANTEES, idealMs, type Work } from './workload.ts';

export type Drained = Readonly<{
  violations: readonly string[];
  /** From the first handler's start to the last handler's end. */
  tookMs: number;
  /** The time relative to the ideal schedule. */
  ratio: number;
  /** A push waited too long for a slot, so Pub/Sub's backoff decided when it ran. */
  hasRejectedPush: boolean;
  /** A held message had to wait for memory. */
  hasFilledMemory: boolean;
}>;

/** How long a deployment's callers wait: the ack deadline, Cloud Tasks' default deadline and the request timeout. */
const REQUEST_LIMITS_MS = { delivery: 600_000, wake: 600_000, sweep: 900_000 };

const BYTE_SCALE = 500;

type Faults = Pick<DeploymentOptions, 'mutate'> & Readonly<{ crashAtMs?: number }>;

export async function drain(backlog: Backlog, { crashAtMs, ...faults }: Faults = {}): Promise<Drained> {
  const { guarantee, messages, timeoutMs, concurrency, publishIntervalMs = 0, megabytes = 0 } = backlog;
  const violations = new Set<string>();
  const forbid = (violation: string, isTrue: boolean): unknown => isTrue && violations.add(violation);
  const [started, finished] = [new Map<string, number>(), new Set<string>()];
  const allFinished = Promise.withResolvers<void>();
  const { clock, seen, ...deployment } = deploy({
    ...backlog,
    ...faults,
    byteScale: megabytes > 0 ? BYTE_SCALE : 1,
    entry: GUARANTEES[guarantee],
    options: { concurrency, handlerTimeout: `${timeoutMs}ms` },
    handler(processClock): AppHandler {
      const running = { arrivals: 0, returns: 0 };
      return async (message, { deadline, signal, isReturn }) => {
        const { id, ms, key, sequence = 1 } = message.json<Work>();
        const route = isReturn ? 'returns' : 'arrivals';
        forbid('repeated', started.has(id));
        forbid('out of order', sequence > 1 && !finished.has(`${key}/${sequence - 1}`));
        forbid('wrong timeout', Math.abs(deadline - processClock.monotonic() - timeoutMs) > 100);
        forbid('above concurrency', (running[route] += 1) > concurrency);
        if (!started.has(id)) started.set(id, processClock.monotonic());
        await sleep(processClock, ms);
        running[route] -= 1;
        forbid('aborted', signal.aborted);
        if (finished.add(id).size === messages.length) allFinished.resolve();
      };
    },
  });
  for (const [index, work] of messages.entries()) {
    const attributes = {
      id: work.id,
      version: '1',
      ...(work.key !== undefined && { sequenceKey: work.key, sequence: String(work.sequence) }),
      ...(guarantee === 'later' && { delay: '5s' }),
    };
    const data = JSON.stringify(work).padEnd((megabytes * 1e6) / BYTE_SCALE);
    clock.after(index * publishIntervalMs, () => deployment.publish(data, attributes));
  }
  if (crashAtMs !== undefined) clock.after(crashAtMs, () => deployment.crash());

  const ideal = idealMs(backlog);
  // A push that does not fit waits for Pub/Sub's backoff, which is up to ten minutes for each of 20 deliveries.
  const slackMs = megabytes > 0 ? 20 * 600_000 : 3_600_000;
  await clock.until(allFinished.promise, 10 * ideal + slackMs).catch(() => violations.add('unfinished'));
  const tookMs = clock.monotonic() - Math.min(...started.values());
  // A repeat can follow the last run, after a lease and a sweep.
  await clock.advance(2 * timeoutMs + 120_000);
  forbid('nacked', seen.replies.includes('nack'));
  forbid(
    'full memory used an attempt',
    seen.attemptsAtFullMemory.some((attempts) => attempts !== 0),
  );
  forbid('dead letter', seen.deadLetters > 0);
  for (const kind of ['delivery', 'wake', 'sweep'] as const)
    forbid(
      `${kind} outlasted its request`,
      backlog.isPushed && seen.longestMs[kind] > REQUEST_LIMITS_MS[kind],
    );
  return {
    violations: [...violations, ...new Set(seen.errors)],
    tookMs,
    ratio: tookMs / ideal,
    hasFilledMemory: seen.attemptsAtFullMemory.length > 0,
    hasRejectedPush: seen.replies.includes('no slot'),
  };
}
