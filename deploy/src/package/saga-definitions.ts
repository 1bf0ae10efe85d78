/**
 * Bundles a user's sagas into one file for the `saga` function. The bundle includes the packages that the definitions
 * import. It includes this library too, because the function's own copy is inside the function's bundle and cannot be
 * imported.
 *
 * The output does not depend on the sources' location, because minifying whitespace also removes esbuild's path
 * comments.
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Plugin } from 'esbuild';
import { libraryFolder } from '../assets.ts';

/** The default of `SAGA_MODULE`. */
export const DEFINITIONS_FILE = 'sagas.js';

/** A bundled CommonJS package needs `require` for Node's own modules. */
const REQUIRE_SHIM =
  "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);";

/**
 * Bundles the saga definitions at the absolute path `file`. The bundle is self-contained, except that with `forZip` it
 * imports `@opentelemetry/api` from functions.zip. Rejects if esbuild fails or the file has no default export.
 */
export async function packDefinitions(file: string, { forZip } = { forZip: false }): Promise<Uint8Array> {
  const { build } = await import('esbuild');
  const { outputFiles, metafile } = await build({
    // esbuild writes paths relative to this folder into its CommonJS wrappers. Using the source's folder keeps the
    // bundle independent of the project's location.
    absWorkingDir: dirname(file),
    entryPoints: [file],
    outdir: 'out',
    write: false,
    metafile: true,
    bundle: true,
    format: 'esm',
    platform: 'node',
    // The oldest runtime that deployments use.
    target: 'node22',
    banner: { js: REQUIRE_SHIM },
    minifyWhitespace: true,
    legalComments: 'none',
    charset: 'utf8',
    logLevel: 'silent',
    plugins: [librarySourcesPlugin(forZip)],
  });
  const [output] = outputFiles;
  const exportNames = Object.values(metafile.outputs).flatMap(({ exports }) => exports);
  if (output === undefined || !exportNames.includes('default'))
    throw new Error(
      `${file} has no default export. Export the array of your saga definitions as its default.`,
    );
  return output.contents;
}

/** Resolves the library to its sources, which a clone and an installed package both have. */
function librarySourcesPlugin(forZip: boolean): Plugin {
  const folder = libraryFolder();
  return {
    name: 'library-sources',
    setup(esbuild) {
      // Leaves `@opentelemetry/api` out of the bundle, because functions.zip already has it at a locked version. A
      // bundled copy would vary with the user's lock file.
      esbuild.onResolve({ filter: /^@opentelemetry\/api$/ }, ({ importer }) =>
        forZip && importer.startsWith(join(folder, 'src')) ? { external: true } : undefined,
      );
      // Definitions can import `defineSaga` from `pubsub-guarantees/app` without bundling Google's clients.
      esbuild.onResolve({ filter: /^\.\/guarantees\.ts$/ }, ({ path, resolveDir }) =>
        resolveDir === join(folder, 'src/app')
          ? { path: join(resolveDir, path), sideEffects: false }
          : undefined,
      );
      esbuild.onResolve({ filter: /^pubsub-guarantees($|\/)/ }, ({ path }) => {
        const file = join(folder, 'src/public', `${path.slice('pubsub-guarantees/'.length) || 'index'}.ts`);
        return existsSync(file)
          ? { path: file }
          : { errors: [{ text: `The library has no entry point "${path}".` }] };
      });
    },
  };
}
