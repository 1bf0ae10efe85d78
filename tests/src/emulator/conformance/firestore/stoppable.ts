/**
 * Runs work on contended documents with its own time limit, because a slow server may never finish and these cases run
 * alongside others.
 */
import assert from 'node:assert/strict';
import type { Transaction } from '@google-cloud/firestore';
import { settles } from './expect.ts';

/**
 * The time limit for the work. `GRACE_MS` is the limit for transactions that are still in flight when it is stopped.
 */
const LIMIT_MS = 25_000;
const GRACE_MS = 20_000;

export type Stopped = () => boolean;

/** Runs the work. If it exceeds the time limit, it is signalled to stop and the case fails. */
export async function within(
  run: (stopped: Stopped) => Promise<unknown>,
  what: string,
  done = () => '',
): Promise<void> {
  let isOver = false;
  const work = run(() => isOver);
  if (await settles(work, LIMIT_MS)) {
    await work;
    return;
  }
  isOver = true;
  const seen = done();
  // Waits for transactions in flight, because closing the client would make them fail with unhandled errors.
  await settles(work, GRACE_MS);
  assert.fail(`${what} did not end within ${LIMIT_MS / 1_000} s: ${seen}`);
}

/** Wraps a transaction callback so that its next attempt throws after the work is stopped. */
export const unless =
  <T>(stopped: Stopped, run: (transaction: Transaction) => Promise<T>) =>
  async (transaction: Transaction): Promise<T> => {
    if (stopped()) throw new Error('stopped');
    return await run(transaction);
  };
