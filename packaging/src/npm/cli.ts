/**
 * `npm run pack` writes the tarballs of the library and the local stack to `build/npm`, for installation in other
 * projects.
 */
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packTarballs } from './pack.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url)).replace(/\/$/, '');
for (const { path, bytes, files } of await packTarballs(root, `${root}/build/npm`)) {
  console.log(`${relative(process.cwd(), path)}  ${Math.ceil(bytes / 1_024)} KB, ${files} files`);
}
