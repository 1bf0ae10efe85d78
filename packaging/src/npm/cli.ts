/**
 * `npm run pack` writes the tarballs of the library and the local stack to `build/npm`, for installation in other
 * projects.
 */
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildPackages } from './build.ts';
import { packTarballs } from './pack.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url)).replace(/\/$/, '');
// npm runs the script `prepack` before the script `pack`, unless it ignores scripts. `prepack` builds the packages.
const { npm_lifecycle_event: script, npm_config_ignore_scripts: ignoresScripts } = process.env;
if (script !== 'pack' || ignoresScripts) await buildPackages();
for (const { path, bytes, files } of await packTarballs(root, `${root}/build/npm`)) {
  console.log(`${relative(process.cwd(), path)}  ${Math.ceil(bytes / 1_024)} KB, ${files} files`);
}
