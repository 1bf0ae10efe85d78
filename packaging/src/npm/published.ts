/** Pure functions that derive a package's published manifest and a release's section of the changelog. */

type Strings = Readonly<Record<string, string>>;

export type Manifest = Readonly<{
  name: string;
  version: string;
  bin?: Strings;
  files?: readonly string[];
  exports?: Readonly<Record<string, Strings>>;
  dependencies?: Strings;
  peerDependencies?: Strings;
  peerDependenciesMeta?: Readonly<Record<string, object>>;
  [field: string]: unknown;
}>;

/** The library includes the manual, because errors and commands cite its pages. Relative to the repository. */
export const MANUAL_PAGES = 'docs/**/*.md';

/** The manifest fields that only this repository needs. */
const OWN: ReadonlySet<string> = new Set(['private', 'scripts', 'devDependencies']);

/**
 * Removes the `source` export condition. A project that used the same condition would load TypeScript from
 * `node_modules`, which Node rejects.
 */
export function publishedManifest(manifest: Manifest): Manifest {
  const kept = Object.entries(manifest).filter(([key]) => !OWN.has(key));
  const entryPoints = Object.entries(manifest.exports ?? {});
  const exports = entryPoints.map(([path, conditions]) => {
    const { source: _, ...others } = conditions;
    return [path, others] as const;
  });
  return { ...Object.fromEntries(kept), exports: Object.fromEntries(exports) } as unknown as Manifest;
}

/** Returns the manual's commands that install the tarballs in a project. Throws if it has none. */
export function installLines(page: string): readonly string[] {
  const lines = page.match(/^npm install (?:--save-dev )?\.\/pubsub-guarantees-.*$/gm);
  if (lines === null) throw new Error('The page has no line that installs the tarballs.');
  return lines;
}

/** Returns npm's error code if no registry was reachable, or undefined for any other failure. */
export function noRegistry(stderr: string): string | undefined {
  return /\b(?:ENOTFOUND|ECONNREFUSED|ECONNRESET|EAI_AGAIN|ETIMEDOUT|ENOTCACHED|E5\d\d)\b/.exec(stderr)?.[0];
}

export type Release = Readonly<{ version: string; date: string | undefined; notes: string }>;

/** Returns the newest section, which starts like `## 1.2.3 (2030-01-31)`. Throws if there is none. */
export function newestRelease(changelog: string): Release {
  const [, version, said, notes] =
    /^## (\d+\.\d+\.\d+)(?: \(([^)]*)\))?\n([\s\S]*?)(?=^## |$(?![\s\S]))/m.exec(changelog) ?? [];
  if (version === undefined || notes === undefined) {
    throw new Error('The changelog has no release section. Add a heading like "## 1.2.3 (2030-01-31)".');
  }
  const date = said !== undefined && /^\d{4}-\d{2}-\d{2}$/.test(said) ? said : undefined;
  return { version, date, notes: notes.trim() };
}
