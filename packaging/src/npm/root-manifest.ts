/**
 * Generates the root package.json's publishing fields from the library's and the emulator's manifests. Installing from
 * git installs only the root package, so it must describe both. `npm run generate` runs this file.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { type Manifest, MANUAL_PAGES } from './published.ts';

type Strings = Readonly<Record<string, string>>;

const ROOT = join(import.meta.dirname, '../../..');

export const readManifest = (folder: string): Manifest =>
  JSON.parse(readFileSync(join(ROOT, folder, 'package.json'), 'utf8')) as Manifest;

/** Throws if the packages ask for different versions of a dependency. */
export function deriveRootFields(library: Manifest, emulator: Manifest): Manifest {
  for (const [name, version] of Object.entries(emulator.dependencies ?? {})) {
    const other = library.dependencies?.[name] ?? version;
    if (other !== version)
      throw new Error(
        `The library needs ${name} ${other}, but the emulator needs ${version}. Use one version.`,
      );
  }
  // Leave the library's peer dependencies out of `dependencies`, even if the emulator depends on them. The library must
  // use the same copy of each client as the user's code.
  const dependencies = Object.entries({ ...emulator.dependencies, ...library.dependencies }).filter(
    ([name]) => library.peerDependencies?.[name] === undefined,
  );
  // Drop the `./src/*` export, which only this repository's tests use.
  const { './src/*': _sources, ...entryPoints } = library.exports ?? {};
  const exports = Object.entries(entryPoints).map(
    ([name, paths]) => [name, paths && prefixValues('./shared', paths)] as const,
  );
  return {
    name: library.name,
    version: library.version,
    engines: library['engines'],
    bin: { ...prefixValues('shared', library.bin), ...prefixValues('emulator', emulator.bin) },
    // The root package does not export the emulator, so it needs none of its declarations.
    files: [
      ...filesOf('shared', library),
      ...filesOf('emulator', emulator),
      '!emulator/**/*.d.ts',
      MANUAL_PAGES,
    ],
    exports: Object.fromEntries(exports),
    typesVersions: { '*': { '*': [posix.join('shared', entryPoints['./*']?.['types'] ?? '')] } },
    dependencies: sortKeys(Object.fromEntries(dependencies)),
    peerDependencies: sortKeys({ ...emulator.peerDependencies, ...library.peerDependencies }),
    peerDependenciesMeta: sortKeys({ ...emulator.peerDependenciesMeta, ...library.peerDependenciesMeta }),
  };
}

const prefixValues = (folder: string, paths: Strings = {}): Strings =>
  Object.fromEntries(Object.entries(paths).map(([key, path]) => [key, `${folder}/${posix.normalize(path)}`]));

const filesOf = (folder: string, { files = [] }: Manifest): readonly string[] =>
  ['package.json', ...files].map((pattern) => pattern.replace(/^!?/, `$&${folder}/`));

const sortKeys = <T>(record: Readonly<Record<string, T>>): Record<string, T> =>
  Object.fromEntries(Object.entries(record).toSorted(([a], [b]) => a.localeCompare(b, 'en')));

if (import.meta.main) {
  const manifest = {
    ...readManifest('.'),
    ...deriveRootFields(readManifest('shared'), readManifest('emulator')),
  };
  writeFileSync(join(ROOT, 'package.json'), `${JSON.stringify(manifest, undefined, 2)}\n`);
}
