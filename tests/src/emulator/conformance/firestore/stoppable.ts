/**
 * Puts a time limit on test code that runs contending transactions. A slow server might never finish them, and other
 * cases run at the same time.
 */
import assert from 'node:assert/strict';
import type { Transaction } from '@google-cloud/firestore';
import { settles } from './expect.ts';

/**
 * `LIMIT_MS` is how long the contending transactions may run. After that, `GRACE_MS` is how long to wait for the
 * transactions that are still in flight.
 */
const LIMIT_MS = 25_000;
const GRACE_MS = 20_000;

export type Stopped = () => boolean;

/** Calls `run` with a time limit. If the limit passes, `stopped()` starts to return true and the case fails. */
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

/** Wraps a transaction callback so that it throws instead of running once `stopped()` returns true. */
export const unless =
  <T>(stopped: Stopped, run: (transaction: Transaction) => Promise<T>) =>
  async (transaction: Transaction): Promise<T> => {
    if (stopped()) throw new Error('stopped');
    return await run(transaction);
  };
