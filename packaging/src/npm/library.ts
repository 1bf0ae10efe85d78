/**
 * Builds the library's JavaScript as shared chunks, because Node takes longer to load hundreds of small files than to
 * run them. The compiler writes only the declaration files.
 */
import { globSync, rmSync } from 'node:fs';
import { isAbsolute, join, resolve } from 'node:path';
import { build, type ChunkingContext, type InputOptions } from 'rolldown';
import { listExports } from '../entry-points.ts';

/** The programs that are started by their path, relative to `src`. */
export const LIBRARY_PROGRAMS = ['cli', 'testing/stack/service-main'] as const;

/** The entry points whose load time every cold start pays. The smaller one comes first. */
const STARTUP_ENTRIES = ['index', 'app'] as const;

/** The options that the library's and the emulator's builds share. */
export const BUILD_OPTIONS: InputOptions = {
  external: isPackage,
  platform: 'node',
  tsconfig: false,
  // The oldest supported runtime.
  transform: { target: 'node22', typescript: { onlyRemoveTypeImports: true } },
};

/** Replaces the JavaScript in `library`, a folder that has the library's `package.json` and `src`. */
export async function writeLibrary(library: string): Promise<void> {
  for (const file of globSync('dist/**/*.{js,js.map}', { cwd: library })) rmSync(join(library, file));
  const names = Object.values(listExports(library)).flatMap(
    (conditions) => /^\.\/src\/(.+)\.ts$/.exec(conditions?.['source'] ?? '')?.[1] ?? [],
  );
  const sourceOf = (name: string): string => resolve(library, `src/${name}.ts`);
  // One build for all entry points, so that each class and each piece of module state exists once.
  await build({
    ...BUILD_OPTIONS,
    cwd: library,
    input: Object.fromEntries([...names, ...LIBRARY_PROGRAMS].map((name) => [name, sourceOf(name)])),
    // The groups below require this. packed.test.ts checks that no entry point has gained an export.
    preserveEntrySignatures: 'allow-extension',
    output: {
      dir: 'dist',
      // core/errors.ts recognizes this folder in stack traces, and core/library-url.ts depends on its depth.
      chunkFileNames: ({ name }) => `library-chunks/${name.split(' ')[0]}-[hash].js`,
      codeSplitting: {
        includeDependenciesRecursively: false,
        groups: [{ debugName: 'startup', name: startupChunks((name) => sourceOf(`public/${name}`)) }],
      },
      minifyInternalExports: false,
      // The library calls `require` only inside a user's bundle, and that bundler must see the call.
      polyfillRequire: false,
      // The declaration files have the doc comments.
      comments: { jsdoc: false },
      // The package includes `src`.
      sourcemap: true,
      sourcemapExcludeSources: true,
    },
  });
}

function isPackage(id: string): boolean {
  return !id.startsWith('.') && !isAbsolute(id);
}

/**
 * A bundler creates a chunk for each combination of entry points that share a file, which leaves `app` with over a
 * hundred chunks. This function puts the files of a startup entry point into one chunk for each set of packages that
 * they need. No other entry point loads an additional package as a result, and the chunks cannot import each other in a
 * cycle, because a file needs all the packages of its imports.
 */
function startupChunks(sourceOf: (name: string) => string) {
  return (file: string, context: ChunkingContext): string | undefined => {
    const entry = STARTUP_ENTRIES.find((name) => staticImports(sourceOf(name), context).has(file));
    if (entry === undefined) return undefined;
    const packages = [...staticImports(file, context)].filter(
      (id) => isPackage(id) && !id.startsWith('node:'),
    );
    return [entry, ...packages.toSorted()].join(' ');
  };
}

/** The files and packages that load with `file`. */
function staticImports(file: string, context: ChunkingContext): ReadonlySet<string> {
  const reached = new Set(context.getModuleInfo(file)?.importedIds);
  // Iteration over a Set also visits the items that are added on the way.
  for (const id of reached)
    for (const next of context.getModuleInfo(id)?.importedIds ?? []) reached.add(next);
  return reached;
}
