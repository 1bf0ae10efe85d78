/** Returns the key in a lock file's `packages` that Node resolves `name` to when the package at `importerPath` imports it. */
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
