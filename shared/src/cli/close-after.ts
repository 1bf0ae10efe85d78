import { resultOrTimeout } from '../async/time-limit.ts';
import { systemClock } from '../core/clock.ts';
import type { CommandOutput } from './usage.ts';

/** Closes the clients after `work` succeeds. After a failure they stay open: closing a client that still retries crashes. */
export async function closeAfter(
  work: Promise<CommandOutput>,
  close: () => Promise<void>,
  timeoutMs = 10_000,
): Promise<CommandOutput> {
  const output = await work;
  // A client waits for its open calls when it closes. A silent server must not hold back the result.
  const closePromise = close().then(() => true);
  const isClosed = await resultOrTimeout(
    systemClock(),
    timeoutMs,
    new AbortController().signal,
    closePromise,
  );
  return isClosed ? output : { ...output, hasOpenClient: true };
}
