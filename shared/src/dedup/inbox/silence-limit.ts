/**
 * A timeout for a database client that stops responding between attempts. The abandoned call keeps running, so it must
 * be harmless.
 */
import type { Clock } from '../../core/clock.ts';
import { storeUnavailable } from '../../core/errors.ts';

export type WatchAttempt = <Value>(attempt: () => Promise<Value>) => Promise<Value>;

/**
 * The limit from the end of an attempt to the commit's reply or the next attempt. Firestore's client pauses up to 5 s
 * between five attempts, but for minutes if the server is unreachable.
 */
const ANSWER_MS = 15_000;

/** Rejects if 15 s pass while no attempt is running. */
export async function withSilenceLimit(
  clock: Clock,
  call: (watch: WatchAttempt) => Promise<void>,
): Promise<void> {
  const silence = Promise.withResolvers<never>();
  const listen = () =>
    clock.after(ANSWER_MS, () => {
      const text = `The transaction got no reply within ${ANSWER_MS} ms. It may or may not have committed.`;
      silence.reject(storeUnavailable(text));
    });
  let cancel = listen();
  const watch: WatchAttempt = async (attempt) => {
    cancel();
    try {
      return await attempt();
    } finally {
      cancel = listen();
    }
  };
  try {
    await Promise.race([call(watch), silence.promise]);
  } finally {
    cancel();
  }
}
