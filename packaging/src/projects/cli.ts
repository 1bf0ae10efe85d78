/** `npm test -- --lane projects [NAME… --test-name-pattern=PATTERN]`: packs once and runs the checks in this folder. */
import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { tarballs } from './project.ts';

const known = globSync('*.check.ts', { cwd: import.meta.dirname }).map((file) => basename(file, '.check.ts'));
const flags = process.argv.slice(2).filter((arg) => arg.startsWith('--'));
const names = process.argv.slice(2).filter((arg) => !arg.startsWith('--'));
const unknown = names.find((name) => !known.includes(name));
if (unknown !== undefined) {
  console.error(`Unknown project "${unknown}". Choose from: ${known.join(', ')}`);
  process.exit(2);
}

const files = (names.length > 0 ? names : known).map((name) => join(import.meta.dirname, `${name}.check.ts`));
const { status } = spawnSync(
  process.execPath,
  ['--conditions=source', '--test', '--test-concurrency=2', '--test-timeout=1800000', ...flags, ...files],
  { stdio: 'inherit', env: { ...process.env, TEST_TARBALLS: dirname((await tarballs()).library) } },
);
process.exitCode = status ?? 1;
