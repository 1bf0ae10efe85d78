/** Polls for a condition, with a timeout. */
import { setTimeout as sleep } from 'node:timers/promises';

export const MINUTE_MS = 60_000;

/** The long waits of a run. The tests of the run shorten them. */
export const WAITS = {
  doctorMs: 20 * MINUTE_MS,
  /** The wait for all messages. It is longer than a lease plus the subscriptions' longest backoff. */
  deliveryMs: 15 * MINUTE_MS,
  /** The wait for copies after a seek, and after the last message. A seek can take a minute to have its full effect. */
  settleMs: MINUTE_MS,
  /** A new log-based metric can take ten minutes to appear, and a line that it then counts takes minutes to be readable. */
  metricsMs: 20 * MINUTE_MS,
  /** How long the messages that feed the metrics are delayed or held. */
  sampleMs: 15_000,
  /** The delay of the message that is canceled and put back. It must outlast three plans. */
  cancelMs: 5 * MINUTE_MS,
};

type Limits = Readonly<{ limitMs?: number; intervalMs?: number; signal?: AbortSignal }>;

/** Resolves to the first result of `read` that is neither undefined nor false. Rejects if `read` does. */
export async function poll<T>(
  awaited: string | (() => string),
  read: () => Promise<T | undefined | false> | T | undefined | false,
  { limitMs = 3 * MINUTE_MS, intervalMs = 1_000, signal }: Limits = {},
): Promise<T> {
  for (const deadline = performance.now() + limitMs; performance.now() < deadline; ) {
    signal?.throwIfAborted();
    const result = await read();
    if (result !== undefined && result !== false) return result;
    await sleep(intervalMs, undefined, { signal });
  }
  throw new Error(`Waited ${limitMs / 1_000} s for ${typeof awaited === 'string' ? awaited : awaited()}`);
}

/** Google's lists can still show a deleted resource for a while. After the timeout, the error names those that remain. */
export async function pollUntilEmpty(
  subject: string,
  list: () => Promise<readonly string[]>,
  limits: Limits = {},
): Promise<void> {
  let names: readonly string[] = [];
  const isEmpty = async (): Promise<boolean> => (names = await list()).length === 0;
  await poll(() => `${subject} to be deleted: ${names.join(', ')}.`, isEmpty, limits);
}
