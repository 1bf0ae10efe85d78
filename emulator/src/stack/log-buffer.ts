/** Keeps the latest 1,000 log lines for Desk. */
import { type LogLine, readLogLine } from './log-line.ts';

/** `timeMs` is in milliseconds since the epoch, on the stack's clock. */
export type LoggedLine = LogLine & Readonly<{ sequence: number; timeMs: number }>;

export type LogBuffer = Readonly<{
  add(line: string): void;
  /** Returns the lines, newest first. */
  lines(): readonly LoggedLine[];
}>;

const MAX_LINES = 1_000;

export function createLogBuffer(now: () => number): LogBuffer {
  let entries: { readonly sequence: number; readonly timeMs: number; readonly line: string }[] = [];
  let lastSequence = 0;
  return {
    add(line) {
      lastSequence += 1;
      entries.push({ sequence: lastSequence, timeMs: now(), line });
      if (entries.length >= 2 * MAX_LINES) entries = entries.slice(-MAX_LINES);
    },
    // Parse the lines lazily, because most of them are never viewed.
    lines: () =>
      entries
        .slice(-MAX_LINES)
        .toReversed()
        .map(({ line, ...metadata }) => ({ ...metadata, ...readLogLine(line) })),
  };
}
