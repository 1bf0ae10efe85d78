/** Builds a reproducible `.tar.gz`: entries are sorted by name and have a fixed time, owner and mode. */
import { gzipSync } from 'fflate';
import { create, WriteEntry } from 'tar';

/** A regular file, or a symbolic link with a relative target. */
export type ArchiveEntry =
  | Readonly<{ content: Uint8Array; isExecutable?: boolean }>
  | Readonly<{ linkTarget: string }>;

/** Entries by relative path, with forward slashes. */
export type ArchiveEntries = ReadonlyMap<string, ArchiveEntry>;

/** Build tools that write zips reject times before 1980. */
const MODIFIED_AT = new Date(Date.UTC(1980, 0, 2));

export async function createTarball(entries: ArchiveEntries): Promise<Uint8Array> {
  const sorted = [...entries].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const tar = create(
    {},
    sorted.map(([path, entry]) => toTarEntry(path, entry)),
  );
  // The compressor is pinned JavaScript, because the output of zlib differs between machines.
  return gzipSync(new Uint8Array(await new Response(tar).arrayBuffer()), { mtime: 0 });
}

function toTarEntry(path: string, entry: ArchiveEntry): WriteEntry {
  const header = { path, mtime: MODIFIED_AT, uid: 0, gid: 0 };
  return 'linkTarget' in entry
    ? new WriteEntry({ ...header, type: 'SymbolicLink', linkpath: entry.linkTarget, mode: 0o777 })
    : new WriteEntry({ ...header, mode: entry.isExecutable === true ? 0o755 : 0o644 }, entry.content);
}
