/** Keeps the latest 1,000 log lines for Desk. */
import { type LogLine, readLogLine } from './log-line.ts';

/** `timeMs` is in milliseconds since the epoch, on the stack's clock. */
export type LoggedLine = LogLine & Readonly<{ sequence: number; timeMs: number }>;

export type LogBook = Readonly<{
  add(line: string): void;
  /** Returns the lines, newest first. */
  lines(): readonly LoggedLine[];
}>;

const MOST = 1_000;

export function logBook(now: () => number): LogBook {
  let kept: { readonly sequence: number; readonly timeMs: number; readonly line: string }[] = [];
  let sequence = 0;
  return {
    add(line) {
      sequence += 1;
      kept.push({ sequence, timeMs: now(), line });
      if (kept.length >= 2 * MOST) kept = kept.slice(-MOST);
    },
    // Parse the lines lazily, because most of them are never viewed.
    lines: () =>
      kept
        .slice(-MOST)
        .toReversed()
        .map(({ line, ...at }) => ({ ...at, ...readLogLine(line) })),
  };
}
