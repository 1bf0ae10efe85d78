/** Preloaded into test processes. At exit, it appends the folders of the loaded packages to `LOADED_PACKAGES_FILE`. */
import { appendFileSync } from 'node:fs';
import { createRequire } from 'node:module';

const file = process.env['LOADED_PACKAGES_FILE'];

process.once('exit', () => {
  // The client libraries are CommonJS, so they are in the `require` cache even if an ES module imported them.
  const modules = Object.keys(createRequire(import.meta.url).cache);
  const folders = new Set(
    modules.flatMap((path) => /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []),
  );
  if (file !== undefined) appendFileSync(file, [...folders, ''].join('\n'));
});
