/** Selects and reads the files of a folder that may be uploaded. */
import { existsSync, lstatSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { basename, dirname, isAbsolute, join, relative, sep } from 'node:path';
import { generatedFiles } from '../output-folder.ts';
import { type IgnoreRules, inheritedRules, isIgnored, rulesInside } from './gitignore.ts';
import type { LocalFiles } from './local-files.ts';
import { isSecretContent, isSecretName } from './secrets.ts';
import type { ArchiveEntry } from './tarball.ts';

const MAX_MEGABYTES = 100;
export const MAX_BYTES = MAX_MEGABYTES * 1_048_576;
const MAX_FILES = 50_000;
const SKIPPED_NAMES = new Set(['node_modules', '.git', '.pubsub-guarantees']);

export type ProjectFiles = Readonly<{
  entries: Map<string, ArchiveEntry>;
  /** The secrets and the links to other folders that `.gitignore` does not cover. */
  withheld: readonly string[];
  /** The untracked files and folders that were left out because of their name or another ignore file. */
  local: readonly string[];
}>;

type Selection = Readonly<{
  /** The files and folders to include even if they are ignored. Secrets in them are still withheld. */
  always?: readonly string[];
  never?: readonly string[];
  localFiles?: LocalFiles;
}>;

/** Returns the archive path of `path`, or undefined if it is outside `root`. Both are absolute. */
export function pathInside(root: string, path: string): string | undefined {
  const result = relative(root, path).replaceAll(sep, '/');
  return /^\.\.(\/|$)/.test(result) || isAbsolute(result) ? undefined : result;
}

/** `root` is a real, absolute path, and the paths in the selection are relative to it. */
export function readProjectFiles(
  root: string,
  { always = [], never = [], localFiles }: Selection,
): ProjectFiles {
  // Lists all files before it reads any, so that a project over the limits is rejected quickly.
  const list = new FileList(root, never, localFiles);
  list.addFolder(root, inheritedRules(root));
  for (const path of always) list.add(join(root, path), undefined);

  const entries = new Map<string, ArchiveEntry>();
  const withheld = new Set(list.secrets);
  for (const path of list.sizes.keys()) {
    const entry = readEntry(root, join(root, path));
    if (entry === undefined) withheld.add(path);
    else entries.set(path, entry);
  }
  const local = [...list.local].filter((path) => !always.some((each) => `${each}/`.startsWith(`${path}/`)));
  return { entries, withheld: [...withheld].toSorted(), local: local.toSorted() };
}

/** Returns undefined for a secret, and for a link that is broken or leaves the project. */
function readEntry(root: string, file: string): ArchiveEntry | undefined {
  const stats = lstatSync(file);
  if (stats.isSymbolicLink()) {
    const target = existsSync(file) ? realpathSync(file) : undefined;
    if (target === undefined || pathInside(root, target) === undefined) return undefined;
    return { linkTarget: relative(dirname(file), target).replaceAll(sep, '/') || '.' };
  }
  const content = readFileSync(file);
  return isSecretContent(content) ? undefined : { content, isExecutable: (stats.mode & 0o100) !== 0 };
}

class FileList {
  readonly sizes = new Map<string, number>();
  readonly secrets = new Set<string>();
  readonly local = new Set<string>();
  readonly #root: string;
  readonly #localFiles: LocalFiles | undefined;
  /** Absolute paths. */
  readonly #skipped: Set<string>;
  #bytes = 0;

  constructor(root: string, never: readonly string[], localFiles: LocalFiles | undefined) {
    this.#root = root;
    this.#localFiles = localFiles;
    this.#skipped = new Set(never.map((path) => join(root, path)));
  }

  /** Without `rules`, no ignore file applies. */
  add(file: string, rules: IgnoreRules | undefined): void {
    const path = pathInside(this.#root, file) ?? '';
    if (SKIPPED_NAMES.has(basename(file)) || this.#skipped.has(file) || this.sizes.has(path)) return;
    const stats = lstatSync(file);
    if (rules !== undefined && isIgnored(rules, file, stats.isDirectory())) return;
    const isLocal =
      this.#localFiles?.isNamedLikeSecret(path) ||
      (rules !== undefined && this.#localFiles?.isIgnored(path, stats.isDirectory()));
    if (path.split('/').some(isSecretName)) this.secrets.add(path);
    else if (isLocal) this.local.add(path);
    else if (stats.isDirectory()) this.addFolder(file, rules);
    else if (stats.isFile() || stats.isSymbolicLink()) this.#addFile(path, stats.size);
  }

  addFolder(folder: string, outerRules: IgnoreRules | undefined): void {
    // Otherwise each run of `package` would pack the output of the run before.
    for (const file of generatedFiles(folder)) this.#skipped.add(file);
    const rules = outerRules && rulesInside(folder, outerRules);
    for (const name of readdirSync(folder)) this.add(join(folder, name), rules);
  }

  #addFile(path: string, size: number): void {
    this.sizes.set(path, size);
    this.#bytes += size;
    if (this.#bytes > MAX_BYTES) throw this.#limitError(`${MAX_MEGABYTES} MB`, (bytes) => bytes);
    if (this.sizes.size > MAX_FILES) throw this.#limitError(`${MAX_FILES} files`, () => 1);
  }

  #limitError(limit: string, weigh: (bytes: number) => number): Error {
    const [largest] = [...Map.groupBy(this.sizes, ([path]) => path.split('/')[0])]
      .map(([name, files]) => ({ name, weight: files.reduce((sum, [, bytes]) => sum + weigh(bytes), 0) }))
      .toSorted((a, b) => b.weight - a.weight);
    return new Error(
      `The project has more than ${limit} to upload, and the largest part is ${largest?.name}. Add the files that the services do not need to .gitignore, or set \`image\`.`,
    );
  }
}
