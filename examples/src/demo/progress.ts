/** Shows progress on standard error: one updating line on a terminal, and an occasional line otherwise. */

type Output = Readonly<{ isTTY?: boolean; columns?: number; write(text: string): unknown }>;

export type Progress = Readonly<{
  /** Shows the current status. It is cheap to call often. */
  show(text: string): void;
  /** Clears the status line. */
  close(): void;
}>;

/** Frequent enough to show progress, but rare enough for a log file. */
const EVERY_MS = 3_000;

export function progressOn(output: Output, monotonic: () => number): Progress {
  let last = -Infinity;
  let shown = '';
  if (output.isTTY !== true) {
    return {
      show(text) {
        if (monotonic() - last < EVERY_MS || text === shown) return;
        last = monotonic();
        shown = text;
        output.write(`${text}\n`);
      },
      close() {},
    };
  }
  return {
    show(text) {
      if (text === shown) return;
      shown = text;
      // Truncate the text, because a wrapped line could not be erased.
      output.write(`\r\u001B[K${text.slice(0, (output.columns || 80) - 1)}`);
    },
    close() {
      if (shown !== '') output.write('\r\u001B[K');
      shown = '';
    },
  };
}
