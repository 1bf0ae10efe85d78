/** `npm run build:git`: completes the root package after `tsc -b`. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { writeBundled } from './bundled.ts';
import { assertImportsDeclared } from './declared-imports.ts';
import { readManifest } from './root-manifest.ts';

const ROOT = join(import.meta.dirname, '../../..');

await writeBundled(ROOT, join(ROOT, 'emulator'));
// `npm pack --dry-run` would list the files too, but npm 10 runs `prepare` for it even with --ignore-scripts.
const manifest = readManifest('.');
const exclude = (manifest.files ?? []).flatMap((pattern) =>
  pattern.startsWith('!') ? pattern.slice(1) : [],
);
await assertImportsDeclared(
  ROOT,
  manifest,
  globSync('{shared,emulator}/dist/**/*.js', { cwd: ROOT, exclude }),
);
