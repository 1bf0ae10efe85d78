/** Finds every test and check file of the repository by its name. */
import { globSync } from 'node:fs';
import { basename } from 'node:path';

const isGenerated = (path: string): boolean =>
  ['node_modules', 'dist'].includes(basename(path)) || /^(?:examples\/\w+\/)?build$/.test(path);

/** Returns sorted paths relative to `root`. */
export const testFiles = (root: string): readonly string[] =>
  globSync('**/*.{test,check,spec}.{,c,m}[jt]s', { cwd: root, exclude: isGenerated }).toSorted();
