import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync } from 'node:fs';
import { test } from 'node:test';
import { config, type Contents, createProject, tarballOf } from './project-fixture.ts';

const NODE = { GOOGLE_RUNTIME: 'nodejs' };
/** Unlike NODE_ENV, this variable does not make an install script build for development. */
const KEEPS = { ...NODE, NPM_CONFIG_INCLUDE: 'dev' };

const withTools = (command: string, scripts: object = {}): Contents => ({
  ...config(command),
  'package.json': {
    scripts,
    devDependencies: { '@shop/private': '1', '@nestjs/cli': '1', tsx: '1', husky: '1' },
  },
  'node_modules/@nestjs/cli/package.json': { bin: { nest: 'nest.js' } },
});

for (const [command, scripts, variables] of [
  ['node main.mjs', { test: 'tsx test.ts' }, NODE],
  ['npm start', { start: 'node main.mjs', dev: 'tsx main.mjs' }, NODE],
  ['node main.mjs', { prepare: 'husky || true' }, NODE],
  ['npx tsx main.mjs', {}, NODE],
  ['npm start', { start: 'if [ $LOCAL ]; then tsx main.mjs; else node main.mjs; fi' }, NODE],
  ['npm start', { start: `bash -c 'if [[ $LOCAL ]]; then tsx main.mjs; else node main.mjs; fi'` }, NODE],
  ['npm start', { start: '[ $PORT ] && { node main.mjs; exit 0; }; tsx main.mjs' }, NODE],
  ['tsx main.mjs', {}, KEEPS],
  ['tsx --env-file-if-exists=.env main.mjs', {}, KEEPS],
  ['node --import=tsx/esm main.mjs', {}, KEEPS],
  ['npm start', { start: 'npm run serve', serve: 'nest start' }, KEEPS],
  ['node main.mjs', { prepare: 'husky' }, KEEPS],
] as const) {
  const result = variables === KEEPS ? 'keeps devDependencies' : 'installs no private devDependency';
  test(`${command} with the scripts ${JSON.stringify(scripts)} ${result}`, async (t) => {
    const { plan, json } = await createProject(t, withTools(command, scripts)).pack();
    assert.deepEqual(plan.variables, variables);
    assert.deepEqual(json('package.json').scripts, scripts);
  });
}

for (const [env, added, warnedNames] of [
  [{ npm_config_include: 'optional' }, NODE, ['npm_config_include']],
  [{ NPM_CONFIG_INCLUDE: 'dev' }, NODE, []],
  [{ NPM_CONFIG_INCLUDE: 'optional' }, { ...NODE, NPM_CONFIG_PRODUCTION: 'false' }, []],
  [{ Site: 'shop', _SITE: 'shop', SITE_2: 'shop' }, KEEPS, ['Site', '_SITE']],
] as const) {
  test(`build.env ${JSON.stringify(env)} is sent unchanged, with a warning for each invalid name`, async (t) => {
    const { plan, warnings } = await createProject(t, {
      ...withTools('tsx main.mjs'),
      'shop.yaml': `services: { worker: { command: tsx main.mjs } }\nbuild: ${JSON.stringify({ env })}`,
    }).pack();
    assert.deepEqual(plan.variables, { ...added, ...env });
    assert.deepEqual(warnings.join().match(/(?<=Google may reject )\w+/g) ?? [], warnedNames);
  });
}

test('a Node project with a Python file names its runtime', async (t) => {
  assert.deepEqual((await createProject(t, { 'tools/seed.py': '' }).pack()).plan.variables, NODE);
});

test('a Python project that has a package.json is left to Google', async (t) => {
  const manifest = { engines: { node: '18' }, scripts: { build: 'vite build' } };
  for (const command of ['python main.py', 'celery worker', './start.sh']) {
    const contents = { ...config(command), 'main.py': '', 'start.sh': '', 'package.json': manifest };
    const { plan, json } = await createProject(t, contents).pack();
    assert.deepEqual([plan.variables, json('package.json')], [{}, manifest]);
  }
});

test('a Yarn project is built unless it starts from uploaded files', async (t) => {
  const pack = async (command: string) =>
    createProject(t, { ...withTools(command, { build: 'tsc' }), 'yarn.lock': '' }).pack();
  assert.deepEqual((await pack('node dist/main.js')).json('package.json').scripts, {
    build: 'tsc',
    'gcp-build': 'env -u NODE_ENV yarn run pubsub-guarantees-build',
    'pubsub-guarantees-build': 'yarn run build',
  });
  const { json, warnings } = await pack('node main.mjs');
  assert.deepEqual(json('package.json').scripts, { build: 'tsc' });
  assert.match(warnings.join(), /set build.command/);
});

test('a Yarn project that names its uploaded entry file indirectly is not built', async (t) => {
  for (const [command, main, isBuilt] of [
    ['node .', 'main.mjs', false],
    ['node ./bin/www', undefined, false],
    ['node index', undefined, false],
    ['node -r dotenv/config index', undefined, false],
    ['functions-framework --target=api', undefined, false],
    ['node .', 'dist/main.js', true],
    ['node dist/main', undefined, true],
  ] as const) {
    const files = {
      'yarn.lock': '',
      'index.js': '',
      'bin/www': '',
      'package.json': { main, scripts: { build: 'make' } },
    };
    const { json } = await createProject(t, { ...config(command), ...files }).pack();
    assert.equal('gcp-build' in json('package.json').scripts, isBuilt, command);
  }
});

test('a Yarn workspace whose package starts from an uploaded file is not built', async (t) => {
  const { json } = await createProject(t, {
    ...config('yarn workspace api start'),
    'yarn.lock': '',
    'package.json': { workspaces: ['api'], scripts: { build: 'make' } },
    'api/package.json': { name: 'api', main: 'server.js', scripts: { start: 'node .' } },
    'api/server.js': '',
  }).pack();
  assert.deepEqual(json('package.json').scripts, { build: 'make' });
});

test('a Yarn root that starts from an uploaded file is not built because it names a workspace', async (t) => {
  const scripts = { build: 'make', start: 'yarn workspace db migrate && node .' };
  const { json } = await createProject(t, {
    ...config('yarn start'),
    'yarn.lock': '',
    'package.json': { main: 'main.mjs', workspaces: ['db'], scripts },
    'db/package.json': { name: 'db' },
  }).pack();
  assert.deepEqual(json('package.json').scripts, scripts);
});

test("a pnpm workspace's gcp-build text stays a script of its own, so it keeps its shell", async (t) => {
  const command = 'source ./vars.sh\nmkdir -p out/{a,b}';
  const { json } = await createProject(t, {
    'pnpm-lock.yaml': '',
    'pnpm-workspace.yaml': 'packages: [api]',
    'package.json': { scripts: { 'gcp-build': command } },
    'api/package.json': { name: 'api' },
  }).pack();
  assert.deepEqual(json('package.json').scripts, {
    'gcp-build': 'env -u NODE_ENV pnpm run pubsub-guarantees-build',
    'pubsub-guarantees-build': command,
  });
});

test("a gcp-build that runs the workspaces' scripts of the same name keeps that name", async (t) => {
  for (const command of ['pnpm -r run gcp-build', 'pnpm -r run $npm_lifecycle_event']) {
    const { json } = await createProject(t, {
      'pnpm-lock.yaml': '',
      'pnpm-workspace.yaml': 'packages: [api]',
      'package.json': { scripts: { 'gcp-build': command } },
      'api/package.json': { name: 'api' },
    }).pack();
    assert.deepEqual(json('package.json').scripts, { 'gcp-build': `env -u NODE_ENV sh -c '${command}'` });
  }
});

test('yarn start stays if npm cannot run the script', async (t) => {
  const scripts = { start: 'node main.mjs' };
  for (const files of [
    { 'yarn.lock': '__metadata:\n', 'package.json': { scripts } },
    { 'yarn.lock': '', 'package.json': { scripts: { start: 'node $npm_package_main' } } },
    { 'yarn.lock': '', 'package.json': { scripts, devEngines: { packageManager: { name: 'yarn' } } } },
  ]) {
    const packed = await createProject(t, { ...config('yarn start'), ...files }).pack();
    assert.match(String(packed.files.get('Procfile')?.content), /: exec yarn start$/m);
  }
});

test('an install script that .npmrc turns off keeps no devDependency', async (t) => {
  const files = { ...withTools('node main.mjs', { prepare: 'husky' }), '.npmrc': 'ignore-scripts=true' };
  assert.deepEqual((await createProject(t, files).pack()).plan.variables, NODE);
});

test("another package's folder dependency is uploaded without its ignored files", async (t) => {
  const { files } = await createProject(t, {
    'package.json': { workspaces: ['api'] },
    '.gitignore': 'local.json\nvendor',
    'api/package.json': { dependencies: { lib: 'file:../lib', kit: 'file:../vendor/kit' } },
    'lib/package.json': { devDependencies: { tool: 'file:../../tool' } },
    'lib/local.json': '',
    'vendor/kit/package.json': {},
  }).pack();
  assert.ok(files.has('lib/package.json') && files.has('vendor/kit/package.json'));
  assert.ok(!files.has('lib/local.json'));
});

test('an ignored workspace package may depend on a folder outside the upload', async (t) => {
  const { extraNames } = await createProject(t, {
    'package.json': { workspaces: ['draft'] },
    '.gitignore': 'draft',
    'draft/package.json': { dependencies: { lib: 'file:../../lib' } },
  }).pack();
  assert.deepEqual(extraNames, ['.gitignore']);
});

test('no script is added if Google runs build itself', async (t) => {
  const scripts = { build: 'run-s "*-build"', 'server-build': 'tsc' };
  for (const lockFile of [{}, { 'pnpm-lock.yaml': "lockfileVersion: '9.0'" }]) {
    const { json } = await createProject(t, { ...withTools('node main.mjs', scripts), ...lockFile }).pack();
    assert.deepEqual(json('package.json').scripts, scripts);
  }
});

test('the plan says how to prune a tool that only an install script needs', async (t) => {
  const summaryOf = async (command: string, prepare: string) =>
    (await createProject(t, withTools(command, { build: 'tsc', prepare })).pack()).plan.summary;
  assert.match(await summaryOf('node main.mjs', 'husky'), /for husky .*\|\| true/);
  assert.doesNotMatch(await summaryOf('node main.mjs', 'husky || true'), /devDependencies/);
  assert.match(await summaryOf('tsx main.mjs', 'husky'), /for tsx$/);
});

test('an empty gcp-build script turns the build off', async (t) => {
  const scripts = { build: 'tsc', 'gcp-build': '' };
  const { json } = await createProject(t, withTools('tsx main.mjs', scripts)).pack();
  assert.deepEqual(json('package.json').scripts, scripts);
});

test('the build key sets the script and the variables', async (t) => {
  const { plan, json } = await createProject(t, {
    'shop.yaml': 'services: { api: { command: node out.js } }\nbuild: { command: a && b, env: { A: 1 } }',
  }).pack();
  assert.deepEqual(
    [plan.variables, json('package.json').scripts],
    [{ ...NODE, A: '1' }, { 'gcp-build': 'a && b' }],
  );
});

test('a package manager that would exit before its program is bypassed', async (t) => {
  for (const [command, line] of [
    ['yarn start', /bash exec npm run start$/m],
    ['pnpm exec next start', /: exec next start$/m],
  ] as const) {
    const { files } = await createProject(t, withTools(command, { start: 'node main.mjs' })).pack();
    assert.match(String(files.get('Procfile')?.content), line);
  }
});

const WORKSPACE: Contents = {
  'package.json': { workspaces: ['apps/*', '!apps/old'] },
  '.env': 'A=1',
  '.gitignore': '*.tgz',
  'apps/db/package.json': { name: 'db', scripts: { build: 'tsc' } },
  'apps/my api/package.json': {
    scripts: { build: 'tsc' },
    dependencies: { db: '*', pg: '*', 'pubsub-guarantees': 'file:../../kit.tgz' },
    devDependencies: { prisma: '*' },
  },
  'apps/my api/shop.yaml': 'stores: { postgres: { migrate: prisma migrate deploy } }',
  'kit.tgz': await tarballOf({ 'package.json': {} }),
};

test('a workspace is uploaded without secrets, and built in the order of its dependencies', async (t) => {
  const { extraNames, withheld, plan } = await createProject(t, WORKSPACE, 'apps/my api/shop.yaml').pack();
  assert.deepEqual(extraNames, [
    '.gitignore',
    'apps/db/package.json',
    'apps/my api/package.json',
    'kit.tgz',
    'shop.yaml',
  ]);
  assert.deepEqual(withheld, ['.env']);
  assert.match(plan.summary, /cd apps\/db .*cd 'apps\/my api' .*keeps devDependencies for prisma/);
});

test("a migration runs in its package, with that package's tools and in production mode", async (t) => {
  const programs = ['pubsub-guarantees', 'prisma'].map((name) => `apps/my api/node_modules/.bin/${name}`);
  const stubs = Object.fromEntries(
    programs.map((path) => [path, '#!/bin/sh\necho "${PWD##*/} $NODE_ENV $*"']),
  );
  const { at, pack } = createProject(t, { ...WORKSPACE, ...stubs }, 'apps/my api/shop.yaml');
  for (const path of programs) chmodSync(at(path), 0o755);
  const line = /_migrate: (.*)/.exec(String((await pack()).files.get('Procfile')?.content))![1]!;
  assert.equal(
    execFileSync('bash', ['-c', line], { cwd: at('.'), encoding: 'utf8' }),
    'my api production migrate --rolling\nmy api production migrate deploy\n',
  );
});

test('a package that its workspace excludes is rejected', async (t) => {
  const old = { 'apps/old/package.json': {}, 'apps/old/shop.yaml': config('node a.js')['shop.yaml']! };
  await assert.rejects(
    createProject(t, { ...WORKSPACE, ...old }, 'apps/old/shop.yaml').pack(),
    /has no lock file/,
  );
});

test('a pnpm workspace is not pruned, and gets the version in packageManager', async (t) => {
  const { plan, json } = await createProject(t, {
    'package.json': {
      scripts: { build: 'turbo build' },
      engines: { pnpm: '>=9' },
      packageManager: 'pnpm@10.14.0+sha1.a',
    },
    'pnpm-lock.yaml': '',
    'pnpm-workspace.yaml': 'packages: [api]',
    'api/package.json': {},
  }).pack();
  assert.deepEqual(
    [plan.variables['NODE_ENV'], json('package.json').engines['pnpm']],
    ['development', '10.14.0'],
  );
});

test('engines.node is rejected only if it allows no supported version', async (t) => {
  const pack = async (node: string) => createProject(t, { 'package.json': { engines: { node } } }).pack();
  for (const node of ['20.x', '>=18 <21']) await assert.rejects(pack(node), /engines.node/);
  for (const node of ['>=18', '^20 || ^22'])
    assert.deepEqual((await pack(node)).json('package.json').engines, { node });
});

test('a stale lock file is an error with npm, and a warning with pnpm and Yarn', async (t) => {
  const pack = async (lock: Contents) =>
    createProject(t, { 'package.json': { dependencies: { a: '^1', b: '^2', c: '^1' } }, ...lock }).pack();
  const problem = /does not match package.json for b, c\./;
  const packages = { '': {}, 'node_modules/a': { version: '1.2.0' }, 'node_modules/b': { version: '1.0.0' } };
  await assert.rejects(pack({ 'package-lock.json': { packages } }), problem);
  const importers = { '.': { dependencies: { a: { specifier: '^1' }, b: { specifier: '^1' } } } };
  assert.match((await pack({ 'pnpm-lock.yaml': { importers } })).warnings.join(), problem);
  assert.match((await pack({ 'yarn.lock': 'a@^1:\nb@^1:\n' })).warnings.join(), problem);
});

test('files that a user may not expect in the build are uploaded and named', async (t) => {
  const names = ['Dockerfile', 'yarn.lock'];
  const { warnings, files } = await createProject(
    t,
    Object.fromEntries(names.map((name) => [name, ''])),
  ).pack();
  for (const name of names) assert.ok(files.has(name) && warnings.join().includes(name), name);
  assert.doesNotMatch(warnings.join(), /main\.mjs/);
});
