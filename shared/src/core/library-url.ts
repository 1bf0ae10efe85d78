/**
 * Locates a file by its path relative to `src`, or to `dist` in the built package. This module is one folder below
 * either: the build puts it in a shared chunk, because several entry points import it.
 */
export function libraryUrl(path: string): URL {
  // Bundlers treat `new URL(path, import.meta.url)` as the import of a file.
  const moduleUrl = import.meta.url;
  return new URL(`../${path}`, moduleUrl);
}

/** The extension of the library's running files. */
export const libraryExtension = (): '.ts' | '.js' => (import.meta.url.endsWith('.ts') ? '.ts' : '.js');
