/**
 * Writes generated files into a folder that may also hold the user's files. A manifest in the folder stores the hash of
 * each generated file, so a later run replaces or deletes only generated files that the user has not edited.
 */
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { encodeJson, type Files, sha256Of } from './files.ts';

const HASH_MANIFEST_FILE = '.pubsub-guarantees-files.json';
const MAX_LISTED_CONFLICTS = 10;

/** `outputFolder` is absolute. Throws before it changes anything if a user's file would be overwritten. */
export function updateFolder(outputFolder: string, files: Files): void {
  const recordedHashes = readHashManifest(outputFolder);
  const hashes = new Map([...files].map(([path, content]) => [path, sha256Of(content)]));
  const conflicts = [...hashes].flatMap(([path, hash]) => {
    const currentHash = hashOrKind(join(outputFolder, path));
    return currentHash === 'absent' || currentHash === hash || currentHash === recordedHashes.get(path)
      ? []
      : [path];
  });
  if (conflicts.length > 0) throw new Error(describeConflicts(outputFolder, conflicts));

  writeFiles(outputFolder, files);
  for (const [path, hash] of recordedHashes) {
    const file = join(outputFolder, path);
    if (!files.has(path) && file.startsWith(join(outputFolder, sep)) && hashOrKind(file) === hash)
      removeFileAndPrune(file);
  }
  writeFiles(
    outputFolder,
    new Map([[HASH_MANIFEST_FILE, encodeJson(Object.fromEntries([...hashes].toSorted(byPath)))]]),
  );
}

/** Returns the absolute paths of the files that `updateFolder` wrote in a folder, including its manifest. */
export function generatedFiles(folder: string): readonly string[] {
  if (!existsSync(join(folder, HASH_MANIFEST_FILE))) return [];
  return [HASH_MANIFEST_FILE, ...readHashManifest(folder).keys()].map((path) => join(folder, path));
}

/**
 * Overwrites each file atomically. File modes are set regardless of the umask, because Google's build process reads the
 * files as a different user.
 */
export function writeFiles(outputFolder: string, files: Files): void {
  for (const [path, content] of files) {
    const file = join(outputFolder, path);
    createFolder(dirname(file));
    const temporaryFile = `${file}.${process.pid}.tmp`;
    writeFileSync(temporaryFile, content);
    chmodSync(temporaryFile, path.endsWith('.sh') ? 0o755 : 0o644);
    renameSync(temporaryFile, file);
  }
}

function createFolder(folder: string): void {
  if (lstatSync(folder, { throwIfNoEntry: false }) !== undefined) return;
  createFolder(dirname(folder));
  mkdirSync(folder, { recursive: true });
  chmodSync(folder, 0o755);
}

/** Deletes a file, and the folders that become empty. */
function removeFileAndPrune(file: string): void {
  rmSync(file);
  for (let folder = dirname(file); readdirSync(folder).length === 0; folder = dirname(folder))
    rmdirSync(folder);
}

/** Returns a file's hash, `absent`, or `other` for a folder, a link or a path that leads through a file. */
function hashOrKind(file: string): string {
  try {
    return lstatSync(file).isFile() ? sha256Of(readFileSync(file)) : 'other';
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return 'absent';
    if (code === 'ENOTDIR') return 'other';
    throw error;
  }
}

/** A missing or corrupt hash record is treated as empty, so that no existing file is changed or deleted. */
function readHashManifest(outputFolder: string): ReadonlyMap<string, unknown> {
  try {
    return new Map(
      Object.entries(JSON.parse(readFileSync(join(outputFolder, HASH_MANIFEST_FILE), 'utf8')) as object),
    );
  } catch {
    return new Map();
  }
}

function describeConflicts(outputFolder: string, paths: readonly string[]): string {
  const unlistedCount = paths.length - MAX_LISTED_CONFLICTS;
  return [
    `Nothing was written to ${outputFolder}, because these paths hold files that were edited or that this command did not write:`,
    ...paths.slice(0, MAX_LISTED_CONFLICTS).map((path) => `  ${path}`),
    ...(unlistedCount > 0 ? [`  and ${unlistedCount} more`] : []),
    'Move or delete them, or choose another folder.',
  ].join('\n');
}

const byPath = ([a]: readonly [string, string], [b]: readonly [string, string]): number => (a < b ? -1 : 1);
