/** Reads the files of a release from the Git history. A release is named by its commit, because a clone may lack tags. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const ROOT = resolve(import.meta.dirname, '../../..');
const temporaryFolders: string[] = [];

/**
 * Copies `paths` of a commit to a new folder, and returns that folder. The copied code can import this checkout's
 * dependencies. The folder is deleted when the process exits. Throws if the clone lacks the commit or a path.
 */
export function checkOutRelease(commit: string, paths: readonly string[]): string {
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status !== 0) {
    throw new Error(
      `Git cannot find release ${commit} in ${ROOT}. Use a full clone, or run "git fetch --unshallow".`,
    );
  }
  const parent = realpathSync(mkdtempSync(join(tmpdir(), `release-${commit}-`)));
  if (temporaryFolders.push(parent) === 1) process.once('exit', deleteTemporaryFolders);
  // The link is one level above the release, so that a caller can override a package in the release's node_modules.
  symlinkSync(join(ROOT, 'node_modules'), join(parent, 'node_modules'), 'junction');
  const folder = join(parent, commit);
  mkdirSync(folder);
  const archive = join(parent, 'release.tar');
  execFileSync('git', ['archive', '--output', archive, commit, '--', ...paths], { cwd: ROOT });
  execFileSync('tar', ['-xf', archive], { cwd: folder });
  return folder;
}

function deleteTemporaryFolders(): void {
  for (const folder of temporaryFolders) rmSync(folder, { recursive: true, force: true });
}
