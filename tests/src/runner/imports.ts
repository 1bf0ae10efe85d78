/**
 * Finds the source files, packages and Node modules that a test file imports transitively, by scanning source text.
 * Type-only imports are ignored.
 */
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, isAbsolute, join } from 'node:path';

export type Reached = Readonly<{
  /** The file itself and every source of the repository that is loaded with it, as absolute paths. */
  sources: readonly string[];
  /** Node modules (`node:net`) and packages (`@google-cloud/pubsub`), by import specifier. */
  modules: ReadonlySet<string>;
}>;

const STATEMENT =
  /(?:^|\n)\s*(?:import|export)\s(?!type\s)(?:[^'";]*?\sfrom\s)?['"]([^'"]+)['"]|\bimport\(\s*['"]([^'"]+)['"]/g;
const OWN = /^(?:pubsub-guarantees|#shared\/)/;

/**
 * Creates a reader that parses each source file once.
 *
 * @example
 * ```ts
 * const reachedFrom = importReader();
 * reachedFrom('/repository/shared/src/core/hash.test.ts').modules.has('node:crypto'); // true
 * ```
 */
export function importReader(): (file: string) => Reached {
  const seen = new Map<string, readonly string[]>();

  return (file) => {
    const sources = new Set([file]);
    const modules = new Set<string>();
    for (const source of sources) {
      const imports = seen.get(source) ?? importsOf(source);
      seen.set(source, imports);
      for (const name of imports) {
        if (!isAbsolute(name)) modules.add(name);
        // A missing file is skipped here, because loading the test reports it.
        else if (seen.has(name) || existsSync(name)) sources.add(name);
      }
    }
    return { sources: [...sources], modules };
  };
}

/** Returns a file's imports: paths for repository sources, and specifiers for everything else. */
function importsOf(file: string): readonly string[] {
  if (!file.endsWith('.ts')) return [];
  const names = [...readFileSync(file, 'utf8').matchAll(STATEMENT)].map(([, from, by]) => from ?? by ?? '');
  return names.map((name) => {
    if (name.startsWith('.')) return join(dirname(file), name);
    return OWN.test(name) ? createRequire(file).resolve(name) : name;
  });
}
