/**
 * The tarballs as a project of a user's own has them: an empty folder outside of this repository. What they need is
 * installed from npm's cache, in the versions of the lock file, so that this test resolves nothing anew.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFile, copyFile, lstat, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { after, before, test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { parseEnv, promisify } from 'node:util';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { type Lock, lockedVersion, prunedLock } from '../pruned-lock.ts';
import { packTarballs, type Tarball } from './pack.ts';
import { noRegistry } from './published.ts';
import { checkReachability } from './reachability.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url)).replace(/\/$/, '');
const TSC = join(ROOT, 'node_modules/typescript/bin/tsc');
/** Beside the tarballs: what the README says, the clients of Redis and MongoDB, and what a compiler needs. */
const BESIDE = ['@google-cloud/firestore', '@google-cloud/pubsub', 'ioredis', 'mongodb', '@types/node'];
const SEED = { topics: { 'dedup-out': { subscriptions: ['dedup-out-sub'] }, 'dead-letters': {} } };
/** Files that the packages start by path, so that no import leads to them. */
const STARTED_BY_PATH: Readonly<Record<string, readonly string[]>> = {
  'pubsub-guarantees': ['dist/cli.js', 'dist/testing/stack/service-main.js'],
  'pubsub-guarantees-emulator': ['dist/cli.js', 'dist/postgres/guard.js', 'dist/stack/child-preload.js'],
};

const run = promisify(execFile);
let scratch: string;
let project: string;
let tarballs: readonly Tarball[];
/** Why the project could not be installed. */
let missing: string | undefined;

before(async () => {
  // `npm run check` checks the sources; a test below checks the declarations.
  await run(process.execPath, [TSC, '-b', 'shared', 'emulator', '--noCheck'], { cwd: ROOT });
  scratch = await mkdtemp(join(tmpdir(), 'packaging-npm-'));
  tarballs = await packTarballs(ROOT, scratch);
  project = join(scratch, 'project');
  await writeProject();
  missing = await installed();
});
after(() => rm(scratch, { recursive: true, force: true }));

async function writeProject(): Promise<void> {
  await mkdir(project);
  const lock = JSON.parse(await readFile(join(ROOT, 'package-lock.json'), 'utf8')) as Lock;
  const beside = Object.fromEntries(BESIDE.map((name) => [name, lockedVersion(lock, name)] as const));
  const theirs = Object.assign({}, ...tarballs.map(({ manifest }) => manifest['dependencies'])) as Record<
    string,
    string
  >;
  const root = { name: 'mine', version: '1.0.0', private: true, type: 'module' };
  const locked = prunedLock(lock, root, { ...theirs, ...beside });
  const packages: Record<string, object> = { ...locked.packages };
  const dependencies: Record<string, string> = { ...beside };
  for (const { manifest, path } of tarballs) {
    const file = basename(path);
    await copyFile(path, join(project, file));
    const { name, version, dependencies: own, peerDependencies, peerDependenciesMeta, bin } = manifest;
    dependencies[name] = `file:${file}`;
    packages[`node_modules/${name}`] = {
      version,
      resolved: `file:${file}`,
      dependencies: own,
      ...(peerDependencies !== undefined && { peerDependencies, peerDependenciesMeta }),
      bin,
    };
  }
  packages[''] = { ...root, dependencies };
  // The lock file was resolved with them.
  const { overrides } = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8')) as {
    overrides: object;
  };
  const texts = {
    'package.json': { ...root, dependencies, overrides },
    'package-lock.json': { ...locked, packages },
  };
  for (const [file, value] of Object.entries(texts))
    await writeFile(join(project, file), JSON.stringify(value));
}

async function installed(): Promise<string | undefined> {
  const flags = ['--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline', '--fetch-retries=0'];
  try {
    await run('npm', ['ci', ...flags], { cwd: project });
    return undefined;
  } catch (error) {
    const { stderr = '', message } = error as Error & { stderr?: string };
    const word = noRegistry(stderr);
    if (word === undefined) throw new Error(`npm ci failed: ${stderr === '' ? message : stderr}`);
    return `no package registry (${word})`;
  }
}

function needsProject(t: TestContext): boolean {
  if (missing !== undefined) t.skip(`not installed: ${missing}`);
  return missing === undefined;
}

/** The names of all entry points of both packages. */
const entryPoints = (): readonly string[] =>
  tarballs.flatMap(({ manifest }) =>
    Object.keys(manifest['exports'] as object).map((path) => `${manifest.name}${path.slice(1)}`),
  );

async function firstHandler(): Promise<string> {
  const [, code = ''] = /```ts\n([\s\S]*?)```/.exec(await readFile(join(ROOT, 'README.md'), 'utf8')) ?? [];
  assert.ok(code.includes('dedup('), 'the README has a handler');
  return code;
}

test('a tarball has its licence, its README and its build, and no test, secret or build record', async () => {
  for (const { manifest, path } of tarballs) {
    const { stdout } = await run('tar', ['-tzf', path]);
    const files = stdout
      .trim()
      .split('\n')
      .map((file) => file.replace('package/', ''));
    for (const file of ['LICENSE', 'README.md', 'package.json', 'dist/index.js', 'dist/index.d.ts']) {
      assert.ok(files.includes(file), `${manifest.name} has ${file}`);
    }
    const extra = files.filter(
      (file) => !/^(?:LICENSE|README\.md|package\.json|(?:bin|dist|src)\/.*)$/.test(file),
    );
    assert.deepEqual([extra, files.filter((file) => /\.test\.|tsbuildinfo|\.env/.test(file))], [[], []]);
  }
});

test('every file in a tarball is reachable from an entry point, and every imported file is there', async () => {
  for (const { manifest, path } of tarballs) {
    const folder = await mkdtemp(join(scratch, 'unpacked-'));
    await run('tar', ['-xzf', path, '-C', folder, '--strip-components=1']);
    const entries = STARTED_BY_PATH[manifest.name]!;
    assert.deepEqual(checkReachability(folder, entries), { unreachable: [], missing: [] });

    await writeFile(join(folder, 'dist/stray.js'), '');
    await appendFile(join(folder, 'dist/index.js'), "\nimport './absent.js';\n");
    assert.deepEqual(checkReachability(folder, entries), {
      unreachable: ['dist/stray.js'],
      missing: ['dist/absent.js'],
    });
  }
});

test('the README’s first handler and every entry point compile, strictly, with the declarations checked', async (t) => {
  if (!needsProject(t)) return;
  await writeFile(join(project, 'subscriber.ts'), await firstHandler());
  const imports = entryPoints().map((name, index) => `import * as m${index} from '${name}';\n`);
  const uses = entryPoints().map((_, index) => `m${index}`);
  await writeFile(join(project, 'all.ts'), `${imports.join('')}export const all = [${uses.join(', ')}];\n`);
  const settings = [
    ['nodenext', 'nodenext'],
    ['preserve', 'bundler'],
  ] as const;
  for (const [module, resolution] of settings) {
    const flags = [
      '--noEmit',
      '--strict',
      '--skipLibCheck',
      'false',
      '--target',
      'es2023',
      '--types',
      'node',
    ];
    const modules = ['--module', module, '--moduleResolution', resolution];
    const told = await run(process.execPath, [TSC, ...flags, ...modules, 'all.ts', 'subscriber.ts'], {
      cwd: project,
    }).then(
      () => '',
      (error: Error & { stdout?: string }) => error.stdout ?? error.message,
    );
    assert.equal(told, '', `${module}, ${resolution}`);
  }
});

test('every entry point loads by import, and by require', async (t) => {
  if (!needsProject(t)) return;
  const lines = (load: (name: string) => string): string =>
    entryPoints()
      .map((name) => `${load(name)};\n`)
      .join('');
  await writeFile(
    join(project, 'all.mjs'),
    lines((name) => `import '${name}'`),
  );
  await writeFile(
    join(project, 'all.cjs'),
    lines((name) => `require('${name}')`),
  );
  for (const file of ['all.mjs', 'all.cjs']) await run(process.execPath, [file], { cwd: project });
  // Another project's condition of that name leads to no TypeScript.
  await run(process.execPath, ['--conditions=source', 'all.mjs'], { cwd: project });
});

test('a refused option that ends a program shows its message once, and only the program’s own frame', async (t) => {
  if (!needsProject(t)) return;
  const program = "import { dedup } from 'pubsub-guarantees/dedup';\ndedup(Promise.resolve());";
  await writeFile(join(project, 'wrong.mjs'), program);
  await assert.rejects(run(process.execPath, ['wrong.mjs'], { cwd: project }), {
    stderr: /\nConfigError: store is a promise.*\n +at .*wrong\.mjs:2:1 \{\n +code: 'INVALID_OPTION'\n\}/,
  });
});

test('the README’s first handler charges once beside the packed local stack', async (t) => {
  if (!needsProject(t)) return;
  await writeFile(join(project, 'subscriber.ts'), await firstHandler());
  const seed = join(project, 'seed.json');
  await writeFile(seed, JSON.stringify(SEED));
  const command = join(project, 'node_modules/pubsub-guarantees-emulator/bin/pubsub-guarantees-emulator.js');
  const stack = started(t, [command, '--port-base', '0', '--seed', seed, '--json']);
  await until(() => stack.lines.length > 0 || ended(stack), 'the stack is ready');
  assert.notEqual(stack.lines[0], undefined, stack.errors.join(''));
  const { pubsub, firestore, control, project: projectId } = JSON.parse(stack.lines[0]!);
  const subscriber = started(t, ['subscriber.ts'], {
    PUBSUB_EMULATOR_HOST: pubsub,
    FIRESTORE_EMULATOR_HOST: firestore,
    GOOGLE_CLOUD_PROJECT: projectId,
    METADATA_SERVER_DETECTION: 'none',
  });
  for (const [text, dedupId] of [
    ['order 1', 'order-1'],
    ['order 1', 'order-1'],
    ['last', 'order-2'],
  ] as const) {
    const messages = [{ data: Buffer.from(text).toString('base64'), attributes: { dedupId } }];
    const url = `${control}/v1/projects/${projectId}/topics/dedup-out:publish`;
    const response = await fetch(url, {
      method: 'POST',
      body: JSON.stringify({ messages }),
      headers: { connection: 'close' },
    });
    assert.equal(response.status, 200);
  }
  const isAnswered = async (): Promise<boolean> => {
    const state = (await (await fetch(`${control}/state`, { headers: { connection: 'close' } })).json()) as {
      pubsub: { outstanding: number; backlog: number };
    };
    return state.pubsub.outstanding + state.pubsub.backlog === 0;
  };
  await until(
    async () => ended(subscriber) || (charged(subscriber).length > 1 && (await isAnswered())),
    () => `all three are answered: ${subscriber.lines.join()}${subscriber.errors.join('')}`,
  );
  assert.deepEqual(charged(subscriber).toSorted(), ['last', 'order 1'], subscriber.errors.join(''));
  subscriber.child.kill('SIGTERM');
  await once(subscriber.child, 'close');
});

test('the files of “Your first project” compile, and print what the page says', async (t) => {
  if (!needsProject(t)) return;
  const page = await readFile(join(ROOT, 'docs/first-project.md'), 'utf8');
  const [install] = /^npm install \.\/.*$/m.exec(await readFile(join(ROOT, 'README.md'), 'utf8'))!;
  assert.ok(page.includes(install), 'it installs what the README does');
  for (const [, name, text] of page.matchAll(/Save as `(\S+)`:\n\n```\w+\n(.*?)```/gs))
    await writeFile(join(project, name!), text!);
  await run(process.execPath, [TSC], { cwd: project });
  const [command, ...args] = /^npx (.*)$/m.exec(page)![1]!.split(' ');
  const stack = started(t, [`node_modules/.bin/${command}`, ...args, '--port-base', '0'], {
    INIT_CWD: project,
  });
  await until(() => stack.lines.includes('ready') || ended(stack), 'the stack is ready');
  assert.ok(!ended(stack), stack.errors.join(''));
  const shop = started(t, ['--env-file=local.env', 'shop.ts'], { PORT: String(await freePort()) });
  await run(process.execPath, ['--env-file=local.env', 'publish.ts'], { cwd: project });
  const expected = /```text\n(.*?)\n```/s.exec(page)![1]!.split('\n');
  await until(
    () => ended(shop) || expected.every((line) => shop.lines.includes(line)),
    () => `all are handled: ${shop.lines.join()}${shop.errors.join('')}`,
  );
  assert.deepEqual(shop.lines.toSorted(), expected.toSorted(), shop.errors.join(''));
  assert.ok(shop.lines.indexOf('step 1') < shop.lines.indexOf('step 2'));

  const control = parseEnv(await readFile(join(project, 'local.env'), 'utf8'))['LOCAL_STACK_CONTROL'];
  const [, path, body = ''] = /^curl .*:8703(\S+) -d '(.*)'$/m.exec(page)!;
  assert.equal((await fetch(`${control}${path}`, { method: 'POST', body })).status, 200);
  await until(() => shop.lines.includes('three days later'), 'the move of the clock brings the reminder');

  const timesOf = (text: string): number => shop.lines.filter((line) => line === text).length;
  await run(process.execPath, ['--env-file=local.env', 'publish.ts'], { cwd: project });
  await until(() => timesOf('reminder') === 2, 'the short reminder comes again');
  assert.equal(timesOf('three days later'), 1, 'a reminder that is set after the move waits too');
  assert.doesNotMatch(shop.errors.join(''), /publish_time_assumed/);
  await fetch(`${control}${path}`, { method: 'POST', body });
  await until(() => timesOf('three days later') === 2, 'the second move brings it');
});

test('a package that is installed later leaves the library in its place, as files and not as a link', async (t) => {
  if (!needsProject(t)) return;
  const other = join(project, 'other');
  await mkdir(other);
  await writeFile(join(other, 'package.json'), '{ "name": "other", "version": "1.0.0" }');
  await run('npm', ['pack', './other', '--silent'], { cwd: project });
  await run(
    'npm',
    ['install', './other-1.0.0.tgz', '--offline', '--ignore-scripts', '--no-audit', '--no-fund'],
    { cwd: project },
  );
  for (const name of ['other', ...tarballs.map(({ manifest }) => manifest.name)]) {
    const folder = join(project, 'node_modules', name);
    assert.ok(!(await lstat(folder)).isSymbolicLink(), `${name} is a folder`);
    await lstat(join(folder, 'package.json'));
  }
  await run(process.execPath, ['--input-type=module', '-e', "import 'pubsub-guarantees/dedup/firestore'"], {
    cwd: project,
  });
});

type Program = Readonly<{ child: ChildProcess; lines: string[]; errors: string[] }>;

/** A program of the project's; it is killed at the end of the test. */
function started(t: TestContext, args: readonly string[], env: NodeJS.ProcessEnv = {}): Program {
  const child = spawn(process.execPath, [...args], {
    cwd: project,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const program: Program = { child, lines: [], errors: [] };
  createInterface(child.stdout).on('line', (line) => program.lines.push(line));
  child.stderr.setEncoding('utf8').on('data', (text: string) => program.errors.push(text));
  t.after(async () => {
    if (ended(program)) return;
    const gone = once(child, 'close');
    child.kill('SIGKILL');
    await gone;
  });
  return program;
}

const ended = ({ child }: Program): boolean => child.exitCode !== null || child.signalCode !== null;

const charged = ({ lines }: Program): readonly string[] =>
  lines.flatMap((line) => /^charging (.*) under \d+$/.exec(line)?.[1] ?? []);
