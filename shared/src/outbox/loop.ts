/** The relay's loop: a pass after every interval, and immediately when a log tail reports a commit. */
import { onAbort } from '../async/on-abort.ts';
import { type Cancel, type Clock, sleep } from '../core/clock.ts';
import type { Log } from '../core/log.ts';

/** Reports commits of outbox rows. A report is only a hint: polling finds any row whose report is lost. */
export type OutboxTail = Readonly<{
  /** Calls `onCommit` after rows may have committed. Resolves after `signal` is aborted, and never rejects. */
  watch(
    onCommit: () => void,
    context: Readonly<{ clock: Clock; log: Log; signal: AbortSignal }>,
  ): Promise<void>;
}>;

type LoopOptions = Readonly<{ clock: Clock; log: Log; intervalMs: number; tail: OutboxTail | undefined }>;

/** Postgres logs a commit before queries can see it, so a second pass follows the latest report after this delay. */
const VISIBILITY_DELAY_MS = 100;

/** `pass` returns true if more rows are waiting, and undefined if it failed. Reports during a pass share the next one. */
export async function runPasses(
  pass: () => Promise<boolean | undefined>,
  { clock, log, intervalMs, tail }: LoopOptions,
  signal: AbortSignal,
): Promise<void> {
  let wakeUp = new AbortController();
  let cancelSecondPass: Cancel | undefined;
  const wake = (): void => wakeUp.abort();
  const onCommit = (): void => {
    wake();
    cancelSecondPass?.();
    cancelSecondPass = clock.after(VISIBILITY_DELAY_MS, wake);
  };
  const removeAbortHandler = onAbort(signal, wake);
  const watching = tail?.watch(onCommit, { clock, log, signal });
  while (!signal.aborted) {
    wakeUp = new AbortController();
    const isBehind = await pass();
    // After a failure, commits must not raise the rate of retries.
    if (!isBehind) await sleep(clock, intervalMs, isBehind === undefined ? signal : wakeUp.signal);
  }
  await watching;
  cancelSecondPass?.();
  removeAbortHandler();
}
