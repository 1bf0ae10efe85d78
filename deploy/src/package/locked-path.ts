/**
 * Resolves an import of `name` from the package at `importerPath`, as Node does. Returns the matching key in the lock
 * file's `packages`, or undefined if there is none.
 */
export function lockedPath(
  packages: Readonly<Record<string, object>>,
  importerPath: string,
  name: string,
): string | undefined {
  for (
    let directory = importerPath;
    ;
    directory = directory.slice(0, Math.max(directory.lastIndexOf('/node_modules/'), 0))
  ) {
    const path = `${directory === '' ? '' : `${directory}/`}node_modules/${name}`;
    if (path in packages) return path;
    if (directory === '') return undefined;
  }
}
