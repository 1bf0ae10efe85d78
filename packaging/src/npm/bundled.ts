/**
 * Builds the emulator package's `dist/bundled` folder, which holds the programs and assets that an installed package
 * needs. In a git clone, deploy/src/assets.ts uses their source files instead.
 */
import { readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { brotliCompressSync, constants } from 'node:zlib';
import { COPIED_ASSETS, PREBUILT_DEPLOYABLES, PROGRAM_SOURCES } from '../../../deploy/src/assets.ts';
import { type Files, inFolder, readFolder } from '../../../deploy/src/package/files.ts';
import { writeFiles } from '../../../deploy/src/package/output-folder.ts';
import { bundle } from '../bundle.ts';
import { DESK } from '../deployables.ts';
import { buildDeployables } from '../package.ts';
import { readWorkspaces } from '../workspaces.ts';

const VARIANTS = [[], ['--postgres'], ['--mongodb'], ['--postgres', '--mongodb']];

export async function writeBundled(root: string): Promise<void> {
  const programs = await bundle(root, await readWorkspaces(root), PROGRAM_SOURCES);
  // Desk finds its files in the parent of its code's folder, as it does when it is deployed.
  const copied = [
    ...Object.values(COPIED_ASSETS).map((path) => [path, path] as const),
    ...Object.entries(DESK.assets ?? {}),
  ];
  const files = new Map([
    ...inFolder('programs', programs.files),
    ...copied.flatMap(([to, from]) => [...readCopy(join(root, from), to)]),
    [PREBUILT_DEPLOYABLES, await compressDeployables(root)],
  ]);
  const out = join(root, 'emulator/dist/bundled');
  rmSync(out, { recursive: true, force: true });
  writeFiles(out, files);
}

const readCopy = (from: string, to: string): Files =>
  statSync(from).isDirectory() ? inFolder(to, readFolder(from)) : new Map([[to, readFileSync(from)]]);

async function compressDeployables(root: string): Promise<Uint8Array> {
  const variants = VARIANTS.map(
    async (flags) => [flags.join(' '), await buildDeployables(root, flags)] as const,
  );
  // Use Brotli's largest window, so that content shared by the variants is stored only once.
  const params = {
    [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS,
    [constants.BROTLI_PARAM_QUALITY]: 9,
  };
  return brotliCompressSync(JSON.stringify(Object.fromEntries(await Promise.all(variants))), { params });
}
