/**
 * Compiles the library and the programs in `programs/` to JavaScript, so that a measured process loads the library as
 * it is published, and does not pay for Node's TypeScript support.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';

const ROOT = join(import.meta.dirname, '../..');

export const programPath = (name: string): string => join(ROOT, `build/bench/${name}.js`);

export async function buildPrograms(): Promise<void> {
  await promisify(execFile)(process.execPath, [join(ROOT, 'packaging/src/npm/library.ts')]);
  await build({
    entryPoints: [join(import.meta.dirname, 'programs/*.ts')],
    outdir: join(ROOT, 'build/bench'),
    bundle: true,
    packages: 'external',
    format: 'esm',
    platform: 'node',
    logLevel: 'silent',
  });
}
