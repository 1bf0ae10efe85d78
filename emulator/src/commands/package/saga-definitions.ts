/**
 * Bundles a user's sagas into one file for the `saga` function. The file contains the packages that the definitions
 * import, including the library, because the function's own copy is inside its bundle.
 *
 * The output does not depend on the sources' location, because minifying whitespace also removes esbuild's path
 * comments.
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Plugin } from 'esbuild';
import { libraryFolder } from '../../assets.ts';

/** The default of `SAGA_MODULE`. */
export const DEFINITIONS_FILE = 'sagas.js';

/** A bundled CommonJS package needs `require` for Node's own modules. */
const REQUIRE_SHIM =
  "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);";

/**
 * `file` is absolute. The bundle runs in any folder, unless it is for functions.zip. Rejects with esbuild's own errors,
 * and if the file has no default export.
 */
export async function packDefinitions(file: string, { forZip } = { forZip: false }): Promise<Uint8Array> {
  const { build } = await import('esbuild');
  const { outputFiles, metafile } = await build({
    // The wrappers of CommonJS modules contain paths, which are relative to this folder.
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
      // The zip has this package at a locked version. A bundled copy would vary with the project's lock file.
      esbuild.onResolve({ filter: /^@opentelemetry\/api$/ }, ({ importer }) =>
        forZip && importer.startsWith(join(folder, 'src')) ? { external: true } : undefined,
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
