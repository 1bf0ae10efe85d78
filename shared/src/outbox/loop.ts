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

/** `runPass` returns true if more rows are waiting, and undefined if it failed. Reports during a pass share the next one. */
export async function runPasses(
  runPass: () => Promise<boolean | undefined>,
  { clock, log, intervalMs, tail }: LoopOptions,
  signal: AbortSignal,
): Promise<void> {
  let wakeController = new AbortController();
  let cancelSecondPass: Cancel | undefined;
  const wakeLoop = (): void => wakeController.abort();
  const onCommit = (): void => {
    wakeLoop();
    cancelSecondPass?.();
    cancelSecondPass = clock.after(VISIBILITY_DELAY_MS, wakeLoop);
  };
  const removeAbortHandler = onAbort(signal, wakeLoop);
  const tailTask = tail?.watch(onCommit, { clock, log, signal });
  while (!signal.aborted) {
    wakeController = new AbortController();
    const hasMoreRows = await untraced(runPass);
    if (hasMoreRows) continue;
    const backoffMs = hasMoreRows === undefined ? Math.min(FAILURE_BACKOFF_MS, intervalMs) : 0;
    await Promise.all([
      sleep(clock, intervalMs, wakeController.signal),
      backoffMs > 0 && sleep(clock, backoffMs, signal),
    ]);
  }
  await tailTask;
  cancelSecondPass?.();
  removeAbortHandler();
}
