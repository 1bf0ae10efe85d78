/**
 * Detects saved files by polling. Unlike a watch, that keeps working after an editor replaces the file with a rename,
 * and it notices a change that happened before the wait began.
 */
import { statSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';

/** A path, and the result of `stampOf` from before the file was read. */
export type StampedFile = readonly [path: string, stamp: string];

const POLL_INTERVAL_MS = 200;
/** The time for an editor or a formatter to finish writing. */
const SETTLE_MS = 100;
const NO_FILE = 'none';

/** Returns a value that changes whenever the file is saved. */
function stampOf(path: string): string {
  try {
    const stats = statSync(path);
    return stats.isFile() ? `${stats.ino}:${stats.size}:${stats.mtimeMs}` : NO_FILE;
  } catch {
    return NO_FILE;
  }
}

export const stamped = (path: string): StampedFile => [path, stampOf(path)];

/**
 * Resolves to the path of the first file that was saved or created, or to undefined once the signal is aborted. A
 * deleted file does not count, because some tools import a temporary file.
 */
export async function nextChange(
  listFiles: () => readonly StampedFile[],
  signal: AbortSignal,
): Promise<string | undefined> {
  const pause = (milliseconds: number): Promise<boolean> =>
    wait(milliseconds, true, { signal }).catch(() => false);
  while (await pause(POLL_INTERVAL_MS)) {
    const [changedPath] =
      listFiles().find(([path, stamp]) => ![stamp, NO_FILE].includes(stampOf(path))) ?? [];
    if (changedPath !== undefined && (await pause(SETTLE_MS))) return changedPath;
  }
  return undefined;
}
