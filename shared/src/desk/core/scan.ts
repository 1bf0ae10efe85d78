/** Limits the time of a scan that no index can shorten, or reports its progress. */
import type { Desk } from './desk.ts';

export type Scan = Readonly<{
  /** On the monotonic clock. It is Infinity on the command line. */
  deadline: number;
  /** Counts items that the scan has read, and reports the total every few seconds. */
  count(itemCount: number): void;
  isOutOfTime(): boolean;
  /** The remark for a result that `isOutOfTime` has cut short. */
  describeTimeout(): string;
}>;

const PROGRESS_INTERVAL_MS = 5_000;

/** `itemsName` is a plural, such as "tasks". */
export function startScan({ clock, progress }: Desk, itemsName: string, timeoutMs: number): Scan {
  // A page must reply before its request times out. A command shows its progress instead, and can be interrupted.
  const hasTimeLimit = progress === undefined;
  const deadline = hasTimeLimit ? clock.monotonic() + timeoutMs : Infinity;
  let reportedAt = clock.monotonic();
  let total = 0;
  const totalText = (): string => `${total.toLocaleString('en')} ${itemsName}`;
  return {
    deadline,
    count(itemCount) {
      total += itemCount;
      if (clock.monotonic() <= reportedAt + PROGRESS_INTERVAL_MS) return;
      reportedAt = clock.monotonic();
      progress?.(`read ${totalText()}`);
    },
    isOutOfTime: () => clock.monotonic() > deadline,
    describeTimeout: () =>
      `Desk ran out of time after ${totalText()}, so more messages may match. The command line has no time limit.`,
  };
}
