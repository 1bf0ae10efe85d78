import assert from 'node:assert/strict';
import { chmodSync } from 'node:fs';
import { test } from 'node:test';
import { config, type Contents, createProject } from './project-fixture.ts';

const NONE = /^$/;
const pnpm = (installed: string, manifest: object = {}): Contents => ({
  'pnpm-lock.yaml': '',
  'node_modules/.modules.yaml': { packageManager: `pnpm@${installed}` },
  'package.json': manifest,
});
const npm10 = (engines: object): Contents => ({ 'package.json': { packageManager: 'npm@10.9.0', engines } });
const BERRY = { 'yarn.lock': '__metadata:\n  version: 8\n' };

for (const [title, files, version, warning] of [
  ['pinned pnpm 12', pnpm('12.1.0', { packageManager: 'pnpm@12.1.0' }), 'pnpm 12.1.0', /pnpm 12.*"pnpm@11/],
  ['installed pnpm 12', pnpm('12.1.0'), 'pnpm 11.22.0', /pnpm 12.*"pnpm@11/],
  ['installed pnpm 11', pnpm('11.0.0'), 'pnpm 11.22.0', NONE],
  ['installed pnpm 10', pnpm('10.1.0'), 'pnpm 11.22.0', /"packageManager": "pnpm@10.1.0"/],
  ['pinned pnpm 10', pnpm('12.1.0', { packageManager: 'pnpm@10.1.0+sha1.a' }), 'pnpm 10.1.0', NONE],
  ['an open range', pnpm('10.1.0', { engines: { pnpm: '>=9' } }), 'pnpm >=9', /uses pnpm 12.*"pnpm@10.1.0"/],
  ['an invalid range', pnpm('10.1.0', { engines: { pnpm: 'new' } }), 'pnpm new', NONE],
  ['npm 10 and Node 24', npm10({}), 'npm 11.x', /"engines": { "npm": "10.x" }/],
  ['npm 10 and Node 22', npm10({ node: '22.x' }), 'npm 10.x', NONE],
  ['engines.npm', npm10({ npm: '10.x' }), 'npm 10.9.0', NONE],
  ['unpinned Yarn 4', BERRY, 'yarn 1.22.22', /uses yarn 1, .*"packageManager"/],
  ['pinned Yarn 4', { ...BERRY, 'package.json': { packageManager: 'yarn@4.1.0' } }, 'yarn 4.1.0', NONE],
  ['yarnPath', { ...BERRY, '.yarnrc.yml': 'yarnPath: yarn.cjs' }, 'yarn from yarnPath', NONE],
] as const) {
  test(`with ${title}, the plan names ${version} ${warning === NONE ? 'without' : 'with'} a warning`, async (t) => {
    const { plan } = await createProject(t, files).pack();
    assert.equal(plan.summary.split(', ')[1], version);
    assert.match(plan.warnings.join(), warning);
  });
}

test("another manager's pin is rejected, because Google's build would fail", async (t) => {
  const { pack } = createProject(t, pnpm('11.0.0', { packageManager: 'yarn@4.0.0' }));
  await assert.rejects(pack(), /not for yarn.*"packageManager": "pnpm@11.0.0"/);
});

test("an unrecorded version is read from the program, outside the project and with Corepack's downloads off", async (t) => {
  const program = '#!/bin/sh\n[ "$PWD $COREPACK_ENABLE_NETWORK" = "/ 0" ] && echo 2.0.1';
  const { at, pack } = createProject(t, { 'bun.lock': '', '../bin/bun': program });
  chmodSync(at('../bin/bun'), 0o755);
  const { PATH } = process.env;
  t.after(() => Object.assign(process.env, { PATH }));
  process.env['PATH'] = `${at('../bin')}:${PATH}`;
  assert.match((await pack()).warnings.join(), /"packageManager": "bun@2.0.1"/);
});

for (const [command, file, warning] of [
  ['node bin/server.js', 'build/bin/server.js', /needs bin\/server.js.*node build\/bin\/server.js/],
  ['node bin/server.js', 'bin/server.ts', /needs bin\/server.js/],
  ['node dist/main.js', '.output/server/index.mjs', /needs dist\/main.js/],
  ['npm start', 'dist/src/main.js', /needs dist\/main.*node dist\/src\/main.js/],
  ['npm start', 'dist/main.js', NONE],
  ['node --run start', 'dist/main.js', NONE],
  ['node build', 'build/index.js', NONE],
  ['node dist/main.js', 'src/main.ts', NONE],
  ['node dist/main.js', 'build/ci.txt', NONE],
] as const) {
  test(`${command} in a project with ${file} gets ${warning === NONE ? 'no' : 'a'} warning`, async (t) => {
    const { warnings } = await createProject(t, {
      ...config(command),
      'package.json': { packageManager: 'npm@11.0.0', scripts: { build: 'make', start: 'node dist/main' } },
      '.gitignore': 'dist\nbuild\n.output',
      [file]: '',
    }).pack();
    assert.match(warnings.join(), warning);
  });
}

test('a script that changes its folder gets no warning about a missing file', async (t) => {
  const files = { ...config('sh start.sh'), 'start.sh': 'cd server\nnode app.js\n', 'server/app.js': '' };
  assert.doesNotMatch((await createProject(t, files).pack()).warnings.join(), /needs/);
});

test('a devDependency that is used but not kept gets a warning', async (t) => {
  for (const [command, scripts, isWarned] of [
    ['npx tsx main.mjs', {}, true],
    ['node main.mjs', { postinstall: 'npx tsx main.mjs' }, true],
    ['node main.mjs', { postinstall: 'tsx main.mjs || true' }, false],
    ['tsx main.mjs', {}, false],
  ] as const) {
    const manifest = { scripts, devDependencies: { tsx: '1', '@eslint/js': '1' } };
    const { warnings } = await createProject(t, { ...config(command), 'package.json': manifest }).pack();
    assert.equal(warnings.join().includes('Move tsx to dependencies'), isWarned, command);
  }
});
