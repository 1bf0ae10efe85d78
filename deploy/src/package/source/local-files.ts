/**
 * Recognizes the files that a developer keeps on one machine: Git does not track them, and their name or an ignore file
 * marks them. A tracked file belongs to the program, even if another tool's ignore file lists it.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, posix } from 'node:path';
import { createMatcher, patternPath } from './gitignore.ts';
import { isPossibleSecretName } from './secrets.ts';

/** `path` is relative to the ignore file's folder, and ends with a slash if it is a folder. */
type PathTest = (path: string) => boolean;
type GitList = Readonly<{ paths: readonly string[]; problem?: GitProblem }>;
type GitProblem = Readonly<{ text: string; isGitMissing: boolean }>;

/** An allow-list starts with such a pattern. It names the inputs of another build, which may omit the whole program. */
const MATCHES_EVERYTHING = /^[./]*\*[*/]*$/;
const GIT_TIMEOUT_MS = 30_000;

export class LocalFiles {
  /** Why Git could not list the files of an existing repository. All of them then count as untracked. */
  readonly gitProblem: GitProblem | undefined;
  readonly #root: string;
  readonly #projectFolder: string;
  /** The outermost folder whose ignore files apply. */
  readonly #topFolder: string;
  /** Includes the folders that contain a tracked file. */
  readonly #tracked: ReadonlySet<string>;
  readonly #ignoredByGit: ReadonlySet<string>;
  readonly #testsByFolder = new Map<string, readonly PathTest[]>();

  /** `root` is absolute, and all other paths are relative to it. `required` files count as tracked. */
  constructor(root: string, projectFolder: string, required: readonly string[]) {
    this.#root = root;
    this.#projectFolder = join(root, projectFolder);
    const repository = findRepository(root);
    const { paths, problem } = listWithGit(root, '--recurse-submodules');
    this.gitProblem = repository === undefined ? undefined : problem;
    this.#topFolder = repository ?? root;
    this.#tracked = new Set([...paths, ...required].flatMap(withParents));
    // This includes `.git/info/exclude` and the user's global ignore file.
    this.#ignoredByGit = new Set(
      listWithGit(root, '--others', '--ignored', '--exclude-standard', '--directory').paths,
    );
  }

  isNamedLikeSecret(path: string): boolean {
    return !this.#tracked.has(path) && path.split('/').some(isPossibleSecretName);
  }

  isIgnored(path: string, isFolder: boolean): boolean {
    if (this.#tracked.has(path)) return false;
    if (this.#ignoredByGit.has(path)) return true;
    const file = join(this.#root, path);
    for (let folder = dirname(file); ; folder = dirname(folder)) {
      const relativePath = patternPath(folder, file, isFolder);
      if (this.#testsOf(folder).some((ignores) => ignores(relativePath))) return true;
      if (folder === this.#topFolder || folder === dirname(folder)) return false;
    }
  }

  #testsOf(folder: string): readonly PathTest[] {
    const knownTests = this.#testsByFolder.get(folder);
    if (knownTests !== undefined) return knownTests;
    const project = patternPath(folder, this.#projectFolder, true);
    const isAboveProject = project !== '/' && !project.startsWith('../');
    // A file that excludes the whole project was written for another program.
    const tests = [readGcloudIgnore(folder), readDockerIgnore(folder)].filter(
      // An exception for an inner path keeps Docker's test from excluding a folder, so the slash is also removed.
      (ignores) => !(isAboveProject && (ignores(project) || ignores(project.slice(0, -1)))),
    );
    this.#testsByFolder.set(folder, tests);
    return tests;
  }
}

/** https://cloud.google.com/sdk/gcloud/reference/topic/gcloudignore */
function readGcloudIgnore(folder: string): PathTest {
  const patterns = readPatterns(join(folder, '.gcloudignore')).flatMap((line) => {
    const included = /^#!include:(.+)/.exec(line)?.[1];
    if (included === undefined) return line;
    // `.gitignore` applies anyway, and an inner one can include a file again.
    return included === '.gitignore' ? [] : readPatterns(join(folder, basename(included)));
  });
  const matcher = createMatcher().add(patterns);
  return (path) => matcher.ignores(path);
}

/**
 * Unlike in Git, every pattern starts at the file's folder, and an exception can name a file in an excluded folder
 * (https://docs.docker.com/build/concepts/context/#dockerignore-files).
 */
function readDockerIgnore(folder: string): PathTest {
  const rules = readPatterns(join(folder, '.dockerignore'))
    .filter((line) => !line.startsWith('#'))
    .map((line) => {
      const pattern = posix.join('/', line.replace(/^!\s*/, '')).replace(/\/$/, '');
      return { pattern, isException: line.startsWith('!'), matcher: createMatcher().add(pattern) };
    });
  const hasInnerException = rules.some(({ pattern, isException }) => isException && /.\/|\*\*/.test(pattern));
  return (path) =>
    !(hasInnerException && path.endsWith('/')) &&
    rules.findLast(({ matcher }) => matcher.ignores(path))?.isException === false;
}

function readPatterns(file: string): readonly string[] {
  if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true) return [];
  const lines = readFileSync(file, 'utf8').split('\n');
  return lines.map((line) => line.trim()).filter((line) => line !== '' && !MATCHES_EVERYTHING.test(line));
}

/** Returns no path without Git or a repository. */
function listWithGit(cwd: string, ...flags: readonly string[]): GitList {
  const options = { cwd, timeout: GIT_TIMEOUT_MS, maxBuffer: Infinity, encoding: 'utf8' } as const;
  const { status, error, stdout, stderr } = spawnSync('git', ['ls-files', '-z', ...flags], options);
  if (status === 0) return { paths: stdout.split(/\/?\0/).slice(0, -1) };
  const isGitMissing = (error as NodeJS.ErrnoException | undefined)?.code === 'ENOENT';
  return { paths: [], problem: { text: error?.message ?? stderr.trim(), isGitMissing } };
}

function findRepository(folder: string): string | undefined {
  if (existsSync(join(folder, '.git'))) return folder;
  return dirname(folder) === folder ? undefined : findRepository(dirname(folder));
}

const withParents = (path: string): readonly string[] =>
  path === '.' ? [] : [path, ...withParents(posix.dirname(path))];
