/** Compares the files of an unpacked npm package with the files that its entry points lead to. */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

type Manifest = Readonly<{ exports: Record<string, Record<string, string>>; bin: Record<string, string> }>;
type Reachability = Readonly<{ unreachable: readonly string[]; missing: readonly string[] }>;

const METADATA = ['package.json', 'README.md', 'LICENSE'];
/** Data files that are read or copied instead of imported. install.check.ts checks them, and packed.test.ts the manual. */
const BUNDLED_DATA = /^dist\/bundled\/(?!programs\/)|^docs\/.*\.md$/;
const COMMENT_LINE = /^\s*(?:\/\/|\/?\*).*$/gm;
const RELATIVE_IMPORT = /\b(?:from|import\(?)\s*['"](\.\.?\/[^'"]+)['"]/g;
const SOURCE_MAP = /^\/\/# sourceMappingURL=(.+)$/gm;

/**
 * Starts at the package's exports, its bins and `entries`, and follows imports, type imports and source maps. A
 * declaration file also leads to its source, if the package has that. Paths are relative to `folder`.
 */
export function checkReachability(folder: string, entries: readonly string[]): Reachability {
  const read = (file: string): string => readFileSync(join(folder, file), 'utf8');
  const files = new Set(
    readdirSync(folder, { recursive: true, withFileTypes: true })
      .filter((entry) => !entry.isDirectory())
      .map((entry) => relative(folder, join(entry.parentPath, entry.name))),
  );
  const { exports, bin } = JSON.parse(read('package.json')) as Manifest;
  const exported = Object.values(exports).flatMap((conditions) => Object.values(conditions));
  const roots = [...METADATA, ...exported, ...Object.values(bin), ...entries];
  const reached = new Set(roots.map((path) => join(path)));
  // Iteration over a Set also visits the items that are added on the way.
  for (const file of reached) {
    if (!files.has(file)) continue;
    for (const next of listReferences(file, read(file))) reached.add(next);
    const source = file.replace(/^dist(.+)\.d\.ts$/, 'src$1.ts');
    if (files.has(source)) reached.add(source);
  }
  return {
    unreachable: [...files].filter((file) => !reached.has(file) && !BUNDLED_DATA.test(file)).toSorted(),
    missing: [...reached].filter((file) => !files.has(file)).toSorted(),
  };
}

function listReferences(file: string, text: string): readonly string[] {
  const resolve = (path = ''): string => join(dirname(file), path);
  if (file.endsWith('.map')) return (JSON.parse(text) as { sources: string[] }).sources.map(resolve);
  if (!/\.[jt]s$/.test(file)) return [];
  const code = text.replaceAll(COMMENT_LINE, '');
  const imports = [...code.matchAll(RELATIVE_IMPORT)].map(([, path]) => resolve(path));
  // A declaration file's imports end in `.ts` or `.js`, and mean another declaration file.
  if (file.endsWith('.d.ts')) return imports.map((path) => path.replace(/\.[jt]s$/, '.d.ts'));
  return [...imports, ...[...text.matchAll(SOURCE_MAP)].map(([, path]) => resolve(path))];
}
