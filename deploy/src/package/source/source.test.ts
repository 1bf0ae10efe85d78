import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import {
  chmodSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { test } from 'node:test';
import { zipSync } from 'fflate';
import { loadConfig } from '../../config/index.ts';
import { updateFolder } from '../output-folder.ts';
import { packProject } from './index.ts';
import { config, type Contents, createProject, encode, tarballOf, unpack } from './project-fixture.ts';

const KEY = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' }) as string;
const TOKEN = 'x7'.repeat(18);

test('the archive depends only on the names, contents and executable bits of the files', async (t) => {
  const long = `${'földer/'.repeat(40)}@file.txt`;
  const contents = { 'run.sh': 'true', [long]: 'long', '@scope.txt': '' };
  const [one, two] = [
    createProject(t, contents),
    createProject(t, { ...contents, ...config('node main.mjs, memory: 1Gi') }),
  ];
  chmodSync(one.at('run.sh'), 0o700);
  chmodSync(two.at('run.sh'), 0o775);
  utimesSync(two.at('main.mjs'), 1, 1);
  const { archive, files, extraNames } = await one.pack();
  assert.deepEqual((await two.pack()).archive, archive);
  assert.deepEqual(extraNames, ['@scope.txt', long, 'run.sh']);
  assert.deepEqual([files.get('run.sh')?.mode, files.get('main.mjs')?.mode], [0o755, 0o644]);
  writeFileSync(two.at('main.mjs'), ';');
  assert.notDeepEqual((await two.pack()).archive, archive);
});

test('the output of package is not packed, but the files next to it are', async (t) => {
  const { at, pack } = createProject(t, { 'infra/main.tf': '' });
  updateFolder(
    at('infra'),
    new Map([
      ['services.tar.gz', encode('')],
      ['modules/stack/main.tf', encode('')],
    ]),
  );
  assert.deepEqual((await pack()).extraNames, ['infra/main.tf']);
});

test('the .gitignore files of the project and of its repository apply as they do in Git', async (t) => {
  const { extraNames } = await createProject(t, {
    '../.git/HEAD': '',
    '../.gitignore': 'notes.txt\n',
    '.gitignore': 'dist/\n*.log\n/top.txt\npackage-lock.json\n',
    'web/.gitignore': '!dist/\n!keep.log\n',
    ...Object.fromEntries(
      [
        'notes.txt',
        'dist/a',
        'top.txt',
        'web/top.txt',
        'web/dist/a',
        'web/dist/a.log',
        'web/keep.log',
        'web/node_modules/a',
      ].map((path) => [path, '']),
    ),
  }).pack();
  assert.deepEqual(extraNames, ['.gitignore', 'web/.gitignore', 'web/dist/a', 'web/keep.log', 'web/top.txt']);
});

test('a repository that ignores the whole project does not empty the archive', async (t) => {
  const { extraNames } = await createProject(t, {
    '../.git/HEAD': '',
    '../.gitignore': '*',
    'a.txt': '',
  }).pack();
  assert.deepEqual(extraNames, ['a.txt']);
});

const SECRETS: Contents = {
  '.env': 'A=1',
  '.env.production': 'A=1',
  'prod.env': 'A=1',
  'shop.tfstate': '',
  'shop.tfstate.backup': '',
  'prod.tfvars': '',
  'tls.pem': '',
  'tls.key': '',
  id_ed25519: KEY,
  'account.json': { type: 'service_account', private_key: KEY },
  'login.json': { refresh_token: TOKEN, type: 'authorized_user' },
  'pulled.json': { version: 4, terraform_version: '1.11.4' },
  'plan.out': zipSync({ tfplan: new Uint8Array(1) }),
};

test('secrets are left out and reported, in any folder and even if .gitignore includes them', async (t) => {
  const secrets = ['', 'deep/er/', 'lib/'].flatMap((folder) =>
    Object.entries(SECRETS).map(([name, content]) => [folder + name, content] as const),
  );
  const { extraNames, withheld } = await createProject(t, {
    ...Object.fromEntries(secrets),
    '.gitignore': '!.env\n',
    'package.json': { dependencies: { lib: 'file:lib' } },
    'parse.js': "text.startsWith('-----BEGIN PRIVATE KEY-----')",
  }).pack();
  assert.deepEqual(extraNames, ['.gitignore', 'parse.js']);
  assert.deepEqual(withheld, secrets.map(([path]) => path).toSorted());
});

test('a symbolic link is packed only if it stays in the project', async (t) => {
  const { at, pack } = createProject(t, { '../outside.txt': '', 'src/a': '' });
  symlinkSync(at('main.mjs'), at('src/inside'));
  symlinkSync('../outside.txt', at('outside'));
  symlinkSync('absent', at('broken'));
  const { files, withheld } = await pack();
  assert.equal(files.get('src/inside')?.linkpath, '../main.mjs');
  assert.deepEqual(withheld, ['broken', 'outside']);
});

for (const [path, content] of Object.entries({
  '.npmrc': `fund=false\n//registry.example/:_authToken=${TOKEN}`,
  'web/.npmrc': `\nregistry=https://me:${TOKEN}@registry.example/`,
  '.yarnrc.yml': `\nnpmAuthToken: "${TOKEN}"`,
  'web/package.json': `{\n"dependencies": { "a": "git+https://${TOKEN}@git.example/a.git" } }`,
  'package-lock.json': `{\n"packages": { "node_modules/a": { "resolved": "https://me:${TOKEN}@registry.example/a.tgz" } } }`,
  'yarn.lock': `a@1:\n  resolved "https://registry.example/a.tgz?token=${TOKEN}"`,
  'ci/publish.sh': `\nNPM_TOKEN=npm_${TOKEN} npm publish`,
})) {
  test(`a token in ${path} is rejected with its line and is not printed`, async (t) => {
    await assert.rejects(createProject(t, { [path]: content }).pack(), ({ message }: Error) => {
      assert.ok(message.startsWith(`${path}:2 holds a token`), message);
      return !message.includes(TOKEN);
    });
  });
}

test('an ignored .npmrc, a token from a variable and a user name in a URL are accepted', async (t) => {
  const { extraNames } = await createProject(t, {
    '.gitignore': '/.npmrc',
    '.npmrc': `_authToken=${TOKEN}`,
    'web/.npmrc': '//registry.example/:_authToken=${NPM_TOKEN}\n',
    'package.json': {
      repository: 'https://me@git.example/a.git',
      dependencies: { a: 'git+ssh://git@git.example/a.git' },
    },
  }).pack();
  assert.deepEqual(extraNames, ['.gitignore', 'web/.npmrc']);
});

test('file: dependencies are packed even if .gitignore excludes them', async (t) => {
  const tarball = await tarballOf({ 'package.json': {} });
  const { extraNames } = await createProject(t, {
    '.gitignore': '*.tgz\nvendor\ndist',
    'package.json': { dependencies: { lib: 'file:vendor/lib' }, devDependencies: { tool: './tool.tgz' } },
    'vendor/lib/package.json': { dependencies: { inner: 'file:../inner.tgz' } },
    'vendor/lib/dist/index.js': '',
    'vendor/inner.tgz': tarball,
    'vendor/unused.tgz': tarball,
    'tool.tgz': tarball,
  }).pack();
  assert.deepEqual(extraNames, [
    '.gitignore',
    'tool.tgz',
    'vendor/inner.tgz',
    'vendor/lib/dist/index.js',
    'vendor/lib/package.json',
  ]);
});

test('a tarball dependency that contains a secret or a token is rejected', async (t) => {
  for (const [name, content] of Object.entries({ ...SECRETS, '.npmrc': `_authToken=${TOKEN}` })) {
    const project = createProject(t, {
      'package.json': { dependencies: { lib: 'file:lib.tgz' } },
      'lib.tgz': await tarballOf({ [name]: content }),
    });
    await assert.rejects(
      project.pack(),
      ({ message }: Error) => message.startsWith('lib.tgz') && message.includes(name),
    );
  }
});

const GIT_URL = `git+https://${TOKEN}@git.example/toolkit.git`;
const lockedToolkit = (commit: string) => ({
  packages: {
    '': { dependencies: { 'pubsub-guarantees': GIT_URL } },
    'node_modules/pubsub-guarantees': { resolved: `${GIT_URL}#${commit}` },
  },
});
const GIT_INSTALL: Contents = {
  'package.json': { dependencies: { 'pubsub-guarantees': GIT_URL } },
  'package-lock.json': lockedToolkit('abc'),
  'node_modules/.package-lock.json': lockedToolkit('abc'),
  'node_modules/pubsub-guarantees/package.json': { name: 'pubsub-guarantees', scripts: { prepare: 'tsc' } },
  'node_modules/pubsub-guarantees/dist/index.js': '',
};

test('a toolkit from git is uploaded as a tarball without its scripts or its URL', async (t) => {
  const { at, pack } = createProject(t, GIT_INSTALL);
  const { files, json } = await pack();
  const specifier = 'file:pubsub-guarantees-installed.tgz';
  assert.equal(json('package.json').dependencies['pubsub-guarantees'], specifier);
  assert.equal(json('package-lock.json').packages['node_modules/pubsub-guarantees']?.resolved, specifier);
  const toolkit = await unpack(files.get('pubsub-guarantees-installed.tgz')!.content);
  assert.deepEqual(toolkit.extraNames, ['package/dist/index.js', 'package/package.json']);
  assert.deepEqual(toolkit.json('package/package.json'), { name: 'pubsub-guarantees' });
  assert.ok(readFileSync(at('package.json'), 'utf8').includes(GIT_URL));
});

test('a workspace package gets a toolkit from git by a relative path', async (t) => {
  const { json } = await createProject(t, {
    ...GIT_INSTALL,
    'package.json': { workspaces: ['api'] },
    'api/package.json': GIT_INSTALL['package.json']!,
  }).pack();
  const dependencies = { 'pubsub-guarantees': 'file:../pubsub-guarantees-installed.tgz' };
  assert.deepEqual(json('api/package.json'), { dependencies });
});

test('the Procfile has a process for each built service, and the process web', async (t) => {
  const { files } = await createProject(t, {
    'shop.yaml': `services:
      own: { command: ./server, image: registry.example/own:1 }
      mail-worker: { command: node  main.mjs --fast }
      api: { command: npm start }`,
  }).pack();
  assert.equal(
    String(files.get('Procfile')?.content),
    'web: exec node main.mjs --fast\nmail_worker: exec node main.mjs --fast\napi: npm_config_script_shell=/bin/bash exec npm start\n',
  );
});

test('nothing is packed if every service has an image', async (t) => {
  const { at } = createProject(t, {
    ...config('node absent.mjs, image: registry.example/own:1'),
    'package.json': '',
  });
  assert.equal(await packProject(loadConfig(at('shop.yaml'))), undefined);
});

test('the archive requests Node 24 unless package.json names a version', async (t) => {
  const enginesOf = async (manifest: object) =>
    (await createProject(t, { 'package.json': manifest }).pack()).json('package.json').engines;
  assert.deepEqual(await enginesOf({}), { node: '24.x' });
  assert.deepEqual(await enginesOf({ engines: { node: '22.x' } }), { node: '22.x' });
});

test('a command may name a file that the build script creates', async (t) => {
  const contents = { ...config('node dist/main.js'), 'package.json': { scripts: { build: 'tsc' } } };
  assert.deepEqual((await createProject(t, contents).pack()).extraNames, []);
});

const dependingOn = (specifier: string): Contents => ({
  'package.json': { dependencies: { lib: specifier } },
});

for (const [title, contents, problem] of [
  [
    'a missing program',
    config('node mian.mjs'),
    /shop\.yaml:2: the command of worker needs mian\.mjs, which does not exist/,
  ],
  ['an ignored program', { '.gitignore': '*.mjs' }, /needs main\.mjs, which \.gitignore excludes/],
  ['a program with a private key', { 'main.mjs': KEY }, /needs main\.mjs, which is not uploaded/],
  [
    'a program outside it',
    { ...config('node ../main.mjs'), '../main.mjs': '' },
    /Use a relative path in the config/,
  ],
  ['a command that reads .env', config('node --env-file=.env main.mjs'), /Use --env-file-if-exists/],
  [
    'a dependency outside it',
    { ...dependingOn('file:../lib'), '../lib/a': '' },
    /lib is installed from \.\.\/lib.*set `image`/,
  ],
  [
    'a dependency in a local repository',
    dependingOn('git+file:///lib'),
    /lib is installed from git\+file.*set `image`/,
  ],
  ['a missing dependency', dependingOn('file:lib.tgz'), /lib\.tgz, which does not exist/],
  [
    'a dependency that is no tarball',
    { ...dependingOn('file:lib.tgz'), 'lib.tgz': 'text' },
    /lib\.tgz is not a tarball/,
  ],
  ['an invalid package.json', { 'package.json': '{' }, /package\.json is not a JSON object/],
  [
    'a git install without an npm lock',
    { ...GIT_INSTALL, 'package-lock.json': {} },
    /With pnpm or Yarn, install the toolkit's two tarballs/,
  ],
  [
    'a stale git install',
    { ...GIT_INSTALL, 'package-lock.json': lockedToolkit('def') },
    /not the version in the lock file/,
  ],
  [
    'the library as a development dependency',
    {
      'shop.yaml':
        'subscribers: { billing: { topic: orders } }\nservices: { worker: { command: node main.mjs, subscribers: [billing] } }',
      'package.json': { devDependencies: { 'pubsub-guarantees': '1' } },
    },
    /under devDependencies/,
  ],
] as const) {
  test(`a project with ${title} is rejected`, async (t) => {
    await assert.rejects(createProject(t, contents).pack(), problem);
  });
}

test('a project without a lock file is rejected', async (t) => {
  const { at, pack } = createProject(t);
  rmSync(at('package-lock.json'));
  await assert.rejects(pack(), /has no lock file.*Run npm install/);
});

test('a project over the size limit is rejected before its files are read', async (t) => {
  const { at, pack } = createProject(t, { 'videos/a.mp4': '' });
  // Node cannot read a file of this size, and a sparse file needs no disk space.
  truncateSync(at('videos/a.mp4'), 2 ** 33);
  await assert.rejects(pack(), /more than 100 MB to upload, and the largest part is videos\./);
});

test('a migration needs no service, but its script and packages must be in the image', async (t) => {
  const pack = (migrate: string, dependencies: object) =>
    createProject(t, {
      'shop.yaml': `stores: { postgres: { migrate: ${migrate} } }`,
      'package.json': { dependencies },
    }).pack();
  const both = { 'pubsub-guarantees': '*', pg: '*' };
  assert.match(
    String((await pack('true', both)).files.get('Procfile')?.content),
    /^web: .+\npubsub_guarantees_migrate: exec \S+ migrate --rolling\n$/,
  );
  await assert.rejects(
    pack('node absent.mjs', both),
    /:1: the migration needs absent.mjs, which does not exist/,
  );
  await assert.rejects(pack('true', { ...both, pg: undefined }), /:1: the migration needs pg in the image/);
});
