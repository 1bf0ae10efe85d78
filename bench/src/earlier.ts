/** The library as an earlier commit had it, for figures of before and after. It needs git, and the commit in the clone. */
import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

export const ROOT = fileURLToPath(new URL('../../', import.meta.url));

/** The last commit in which a stream had no worker of its own (docs/decisions/0023). */
export const BEFORE_WORKERS = '65754f7c4fbb24e95030a42369f51bdc548a7d1d';

/** `root` holds `shared/src` of the commit until the value is disposed of. */
export type Earlier = AsyncDisposable & Readonly<{ root: string }>;

/** Resolves with undefined where git or the commit is missing, as in a shallow clone. */
export async function libraryAt(commit: string): Promise<Earlier | undefined> {
  // Inside the repository, so that the earlier sources find Google's clients.
  await mkdir(join(ROOT, 'build'), { recursive: true });
  const root = await mkdtemp(join(ROOT, 'build', 'earlier-'));
  const remove = (): Promise<void> => rm(root, { recursive: true, force: true });
  // With an index of its own, git leaves the clone's index alone.
  const options = { cwd: ROOT, env: { ...process.env, GIT_INDEX_FILE: join(root, 'index') } };
  try {
    await promisify(execFile)('git', ['--work-tree', root, 'checkout', commit, '--', 'shared/src'], options);
    return { root, [Symbol.asyncDispose]: remove };
  } catch {
    await remove();
    return undefined;
  }
}
