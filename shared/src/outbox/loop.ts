/** The relay's loop: a pass after every interval, and immediately when a log tail reports a commit. */
import { onAbort } from '../async/on-abort.ts';
import { type Cancel, type Clock, sleep } from '../core/clock.ts';
import type { Log } from '../core/log.ts';
import { untraced } from '../telemetry/spans.ts';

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
/** After a failed pass, reports wait this long, so that a stream of commits causes no storm of retries. */
const FAILURE_BACKOFF_MS = 1_000;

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
  const tailTask = tail?.watch(onCommit, { clock, log, signal });
  while (!signal.aborted) {
    wakeUp = new AbortController();
    const hasMoreRows = await untraced(pass);
    if (hasMoreRows) continue;
    const backoffMs = hasMoreRows === undefined ? Math.min(FAILURE_BACKOFF_MS, intervalMs) : 0;
    await Promise.all([
      sleep(clock, intervalMs, wakeUp.signal),
      backoffMs > 0 && sleep(clock, backoffMs, signal),
    ]);
  }
  await tailTask;
  cancelSecondPass?.();
  removeAbortHandler();
}
