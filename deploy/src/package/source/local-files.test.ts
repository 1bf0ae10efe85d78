import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { createWorkFolder } from '../../work-folder.ts';
import { config, type Contents, createProject, tarballOf } from './project-fixture.ts';

const needsGit = { skip: spawnSync('git', ['--version']).status !== 0 && 'no git on the PATH' };

const emptyFiles = (names: readonly string[]): Contents =>
  Object.fromEntries(names.map((name) => [name, '']));
const git = (cwd: string, ...args: readonly string[]): unknown => execFileSync('git', args, { cwd });

test("an untracked file is withheld if one of Git's other ignore files lists it", needsGit, async (t) => {
  const { at, pack } = createProject(t, {
    ...emptyFiles(['.idea/workspace.xml', 'src/my größe.local', 'src/a.js', 'dump.sql', 'tracked.local']),
    '../ignore': '.idea/\n*.local\n',
    '../.git/info/exclude': '/my shop/dump.sql',
  });
  git(at('..'), 'init', '-q');
  git(at('.'), 'config', 'core.excludesFile', at('../ignore'));
  git(at('.'), 'add', '-f', 'tracked.local');
  const { extraNames, local } = await pack();
  assert.deepEqual(extraNames, ['src/a.js', 'tracked.local']);
  assert.deepEqual(local, ['.idea', 'dump.sql', 'src/my größe.local']);
});

test('an untracked file is withheld if its name, .gcloudignore or .dockerignore marks it', async (t) => {
  const named = ['.secret.local', 'client_secret_1.json', 'env.yaml', 'src/credentials.json'];
  const listed = ['data/dump.sql', 'local.json', 'notes.txt', 'src/stripe.txt', 'web/key.txt'];
  const { files, local } = await createProject(t, {
    ...emptyFiles([...named, ...listed, 'data/prices.json', 'src/local.json']),
    '.gcloudignore': '\uFEFFstripe.txt\r\n#!include:.private\r\n',
    '.private': 'notes.txt',
    '.dockerignore': './local.json\r\ndata/\r\n!data/prices.json\r\n',
    'web/.dockerignore': 'key.txt',
  }).pack();
  assert.deepEqual(local, [...named, ...listed].toSorted());
  for (const name of local) assert.ok(!files.has(name), name);
  for (const name of ['data/prices.json', 'src/local.json']) assert.ok(files.has(name), name);
});

test('a tracked file is uploaded although its name or an ignore file marks it', needsGit, async (t) => {
  const tracked = ['config/prices.json', 'env.yaml', 'mail.md'];
  const { at, pack } = createProject(t, {
    ...emptyFiles([...tracked, 'config/local.json']),
    '.gcloudignore': '*.md',
    '.dockerignore': 'config',
  });
  git(at('.'), 'init', '-q');
  git(at('.'), 'add', ...tracked);
  const { extraNames, local, warnings } = await pack();
  assert.deepEqual(extraNames, ['.dockerignore', '.gcloudignore', ...tracked]);
  assert.deepEqual(local, ['config/local.json']);
  assert.match(warnings.join(), /because Git tracks them: env\.yaml\./);
});

for (const [title, contents] of Object.entries<Contents>({
  'an allow-list in .dockerignore': { '.dockerignore': '**\n!dist\n!package*.json' },
  'an allow-list in .gcloudignore': { '.gcloudignore': '/*\n!/dist' },
  'an ignore file that excludes the whole project': { '../.git/HEAD': '', '../.dockerignore': 'my shop' },
  'an ignore file that excludes all but another package': {
    '../.git/HEAD': '',
    '../.dockerignore': 'my*\n!my api/src',
  },
  'an ignore file that lists the manifest and the lock file': { '.gcloudignore': '*.json' },
})) {
  test(`${title} withholds no part of the program`, async (t) => {
    const { files, local } = await createProject(t, { 'src/a.js': '', ...contents }).pack();
    assert.deepEqual(local, []);
    assert.ok(files.has('src/a.js') && files.has('package-lock.json'));
  });
}

test('a command may start a withheld file only if the build creates it', async (t) => {
  const contents = { ...config('node dist/main.js'), 'dist/main.js': '', '.dockerignore': 'dist' };
  await assert.rejects(createProject(t, contents).pack(), /needs dist\/main\.js, .* Add it to Git/);
  const manifest = { scripts: { build: 'tsc' } };
  const { local } = await createProject(t, { ...contents, 'package.json': manifest }).pack();
  assert.deepEqual(local, ['dist']);
});

test("the testing guide's export of dead letters is neither uploaded nor committed", needsGit, async (t) => {
  const guide = readFileSync(new URL('../../../../docs/guides/testing.md', import.meta.url), 'utf8');
  const file =
    /dead-letters export [^`]*> ([^`]+)`/.exec(guide)?.[1] ?? assert.fail('the guide has no export');
  const { at, pack } = createProject(t);
  createWorkFolder({ path: at('shop.yaml') });
  writeFileSync(at(file), '{}');
  git(at('.'), 'init', '-q');
  git(at('.'), 'add', '-A');
  assert.doesNotMatch(String(git(at('.'), 'ls-files')), /jsonl/);
  assert.deepEqual((await pack()).extraNames, []);
});

test('a folder is not listed as left out if a dependency in it is uploaded', needsGit, async (t) => {
  const { at, pack } = createProject(t, {
    '.gitignore': '*.tgz',
    'vendor/money.tgz': await tarballOf({ 'package.json': {} }),
    'package.json': { dependencies: { money: 'file:vendor/money.tgz' } },
  });
  git(at('.'), 'init', '-q');
  const { files, local } = await pack();
  assert.ok(files.has('vendor/money.tgz'));
  assert.deepEqual(local, []);
});

const BROKEN_REPOSITORY = { '.git/HEAD': '', 'mail.md': '', '.dockerignore': '*.md' };

test('packing stops if Git fails, and a file that it may track would be left out', needsGit, async (t) => {
  await assert.rejects(createProject(t, BROKEN_REPOSITORY).pack(), /are tracked.*: mail\.md\..*\n.+/);
  const { warnings } = await createProject(t, { ...BROKEN_REPOSITORY, '.gitignore': 'mail.md' }).pack();
  assert.deepEqual(warnings, []);
});

test('without Git, a warning explains that tracked files are left out too', async (t) => {
  const { pack } = createProject(t, BROKEN_REPOSITORY);
  const path = process.env['PATH'];
  process.env['PATH'] = '';
  const { local, warnings } = await pack().finally(() => (process.env['PATH'] = path));
  assert.deepEqual(local, ['mail.md']);
  assert.match(warnings.join(), /Git is not installed/);
});
