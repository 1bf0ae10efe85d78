/**
 * `npm run release`: what a release would publish, and nothing published. The newest section of the changelog, the
 * versions of both packages and the tarballs must agree, and the tarballs must pass what their users rely on:
 * publint and attw (https://arethetypeswrong.github.io/, for ESM only), a load by `import` and `require` on the oldest
 * Node that has `require` of ES modules, the README's own lines to install them, and `npm publish --dry-run`.
 *
 * The tools come by npx in fixed versions, so that `npm ci` does not grow. Where no registry answers they are left out,
 * with a line that says so; what is wrong ends with exit code 1.
 */
import { execFile } from 'node:child_process';
import { copyFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { packTarballs, type Tarball } from '../pack.ts';
import { installLines, newestRelease, noRegistry } from '../published.ts';

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url)).replace(/\/$/, '');
const OUT = join(ROOT, 'build/npm');
const PUBLINT = 'publint@0.3.25';
const ATTW = '@arethetypeswrong/cli@0.18.5';
/** The first with `require` of ES modules without a flag: https://nodejs.org/api/modules.html#loading-ecmascript-modules-using-require */
const OLDEST_NODE = 'node@22.12.0';
const LIMIT_MS = 900_000;

const run = promisify(execFile);

function fail(text: string): never {
  console.error(`error: ${text}`);
  process.exit(1);
}

/** Whether it ran; ends the process with what it wrote where it found something. */
async function check(name: string, command: string, args: readonly string[], cwd = OUT): Promise<boolean> {
  try {
    await run(command, args, { cwd, timeout: LIMIT_MS, maxBuffer: 64 * 1_048_576 });
    console.log(`ok       ${name}`);
    return true;
  } catch (error) {
    const { stdout = '', stderr = '', message } = error as Error & { stdout?: string; stderr?: string };
    const missing = noRegistry(stderr);
    if (missing === undefined) fail(`${name}:\n${`${stdout}${stderr}`.trim() || message}`);
    console.log(`left out ${name}: no package registry (${missing})`);
    return false;
  }
}

async function checkInstalled(tarballs: readonly Tarball[]): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'release-'));
  try {
    await writeFile(join(folder, 'package.json'), '{ "name": "mine", "private": true }\n');
    for (const { path } of tarballs) await copyFile(path, join(folder, basename(path)));
    for (const line of installLines(await readFile(join(ROOT, 'README.md'), 'utf8'))) {
      const [, ...args] = line.split(' ');
      if (!(await check(line, 'npm', [...args, '--no-audit', '--no-fund'], folder))) return;
    }
    const names = tarballs.flatMap(({ manifest }) =>
      Object.keys(manifest['exports'] as object).map((path) => `${manifest.name}${path.slice(1)}`),
    );
    // These need ioredis, an optional peer that the README's command does not install.
    const needRedis = ['pubsub-guarantees/dedup/redis', 'pubsub-guarantees/internal/dedup/redis-connection'];
    const loaded = names.filter((name) => !needRedis.includes(name));
    const lines = (load: (name: string) => string): string =>
      loaded.map((name) => `${load(name)};\n`).join('');
    await writeFile(
      join(folder, 'all.mjs'),
      lines((name) => `import '${name}'`),
    );
    await writeFile(
      join(folder, 'all.cjs'),
      lines((name) => `require('${name}')`),
    );
    for (const file of ['all.mjs', 'all.cjs']) {
      await check(
        `${OLDEST_NODE} ${file}`,
        'npx',
        ['--yes', '-p', OLDEST_NODE, '-c', `node ${file}`],
        folder,
      );
    }
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

const { version, date, notes } = newestRelease(await readFile(join(ROOT, 'CHANGELOG.md'), 'utf8'));
const tarballs = await packTarballs(ROOT, OUT);
for (const { manifest } of tarballs) {
  if (manifest.version !== version) {
    fail(
      `${manifest.name} is ${manifest.version}, the changelog's newest section ${version}; accepted: one version`,
    );
  }
}
for (const { path } of tarballs) {
  const name = basename(path);
  await check(`publint ${name}`, 'npx', ['--yes', PUBLINT, path, '--strict']);
  await check(`attw ${name}`, 'npx', ['--yes', ATTW, path, '--profile', 'esm-only']);
}
await checkInstalled(tarballs);
for (const { path } of tarballs) {
  await check(`npm publish --dry-run ${basename(path)}`, 'npm', [
    'publish',
    '--dry-run',
    '--ignore-scripts',
    path,
  ]);
}
const file = join(OUT, 'release-notes.md');
await writeFile(file, `${notes}\n`);
console.log(`\n${version}: notes in ${relative(process.cwd(), file)}`);
if (date === undefined)
  console.log(`The changelog gives ${version} no date: give it one before it is published.`);
console.log('Nothing was published. To do it, logged in to npm:');
for (const { path } of tarballs) console.log(`  npm publish ${relative(process.cwd(), path)}`);
