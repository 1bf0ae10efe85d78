/**
 * Builds a reproducible zip: entries are sorted by name and have a fixed time and mode. The compressor is pinned
 * JavaScript, so every machine produces the same bytes.
 */
import { type Zippable, zipSync } from 'fflate';

/**
 * The earliest time that a zip can store. The date is built in local time because zips store local time, so the bytes
 * are the same in every time zone.
 */
const zipEpoch = (): Date => new Date(1980, 0, 1, 0, 0, 0);
/** The zip format's ID for Unix. The mode below is a regular file that its owner can write and everyone can read. */
const UNIX_OS_ID = 3;
const FILE_MODE = 0o100644;

export function createZip(files: ReadonlyMap<string, Uint8Array>): Uint8Array {
  const entries: Zippable = {};
  for (const [name, content] of [...files].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    entries[name] = [
      content,
      { level: 9, mtime: zipEpoch(), os: UNIX_OS_ID, attrs: (FILE_MODE << 16) >>> 0 },
    ];
  }
  return zipSync(entries);
}
