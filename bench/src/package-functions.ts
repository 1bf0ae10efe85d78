/** Packages the functions of this checkout and of the previous release, so that one run can compare them. */
import { join } from 'node:path';
import { DEPLOYABLES } from '../../packaging/src/deployables.ts';
import { deployedFiles, writePackage } from '../../packaging/src/package.ts';
import { PREVIOUS } from '../../tests/src/support/release-table.ts';
import { checkOutRelease } from '../../tests/src/support/releases.ts';

const ROOT = join(import.meta.dirname, '../..');

/** Returns the two folders, which are deleted when the process exits. */
export async function packageFunctions(): Promise<Readonly<Record<'current' | 'released', string>>> {
  const functions = DEPLOYABLES.find(({ name }) => name === 'functions');
  if (functions === undefined) throw new Error('No deployable is named functions.');
  const releaseRoot = checkOutRelease(PREVIOUS.commit, ['.']);
  const build = async (root: string, name: string): Promise<string> =>
    (await writePackage(await deployedFiles(root, functions), name, join(releaseRoot, '..'))).folder;
  return { current: await build(ROOT, 'current'), released: await build(releaseRoot, 'released') };
}
