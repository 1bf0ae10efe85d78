/** Builds the JavaScript of the emulator's package, which contains the deployer and parts of the library's source. */
import { globSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'rolldown';
import { BUILD_OPTIONS } from './library.ts';

/** The package's exports, its command, and the commands that the library loads by path. They are relative to `src`. */
const ENTRY_POINTS = ['index', 'official/index', 'cli', 'commands/index'] as const;

/** Replaces the JavaScript in `emulator/dist`. `emulator` is an absolute path. */
export async function writeEmulator(emulator: string): Promise<void> {
  for (const file of globSync('dist/**/*.js', { cwd: emulator })) rmSync(join(emulator, file));
  await build({
    ...BUILD_OPTIONS,
    cwd: emulator,
    input: Object.fromEntries(ENTRY_POINTS.map((name) => [name, join(emulator, `src/${name}.ts`)])),
    output: {
      dir: 'dist',
      // deploy/src/assets.ts depends on the depth of its chunk.
      chunkFileNames: '[name]-[hash].js',
      minifyInternalExports: false,
      comments: { jsdoc: false },
    },
  });
}
