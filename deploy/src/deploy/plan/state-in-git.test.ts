import assert from 'node:assert/strict';
import { execFileSync, execSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { createProject } from '../../package/source/project-fixture.ts';
import { requireNoLoss } from '../loss-refusal.ts';
import type { Plan } from './plan.ts';
import { findExposedPasswords, ignoreState } from './state-in-git.ts';
import { locateState } from './terraform-state.ts';

const needsGit = { skip: spawnSync('git', ['--version']).status !== 0 && 'no git on the PATH' };

function createFolder(t: TestContext, files: Readonly<Record<string, string>> = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'state-'));
  t.after(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries({ 'shop.tfstate': '', 'shop.tfstate.backup': '', ...files }))
    writeFileSync(join(folder, name), text);
  return {
    state: locateState(join(folder, 'shop.yaml')),
    git: (...args: readonly string[]): string => execFileSync('git', args, { cwd: folder, encoding: 'utf8' }),
    readRules: (): string => readFileSync(join(folder, '.gitignore'), 'utf8'),
  };
}

test('a repository that is created after a deployment ignores the state and its backup', needsGit, (t) => {
  const { state, git } = createFolder(t);
  assert.match(ignoreState(state).join(), /Added \*\.tfstate\* to /);
  assert.deepEqual(ignoreState(state), []);
  git('init', '-q');
  git('add', '-A');
  assert.equal(git('ls-files'), '.gitignore\n');
});

test("a .gitignore that misses the state's backup gets the rule, with its line endings", needsGit, (t) => {
  const { state, git, readRules } = createFolder(t, { '.gitignore': 'dist\r\n*.tfstate' });
  git('init', '-q');
  ignoreState(state);
  assert.equal(readRules(), 'dist\r\n*.tfstate\r\n# Added by pubsub-guarantees deploy\r\n*.tfstate*\r\n');
});

for (const text of [undefined, '', 'dist', 'dist\n', '# Bücher\r\ndist\r\n']) {
  test(`the rule does not change the upload if .gitignore is ${JSON.stringify(text) ?? 'missing'}`, async (t) => {
    const { at, pack } = createProject(t, text === undefined ? {} : { '.gitignore': text });
    const before = await pack();
    assert.notDeepEqual(ignoreState(locateState(at('shop.yaml'))), []);
    assert.deepEqual((await pack()).archive, before.archive);
  });
}

for (const [title, files] of Object.entries({
  'Git already ignores the state': { '.gitignore': '*.tfstate\n*.tfstate.*\n' },
  'the state is in a backend': { '.gitignore': 'dist\n', 'shop.backend.tf': '' },
})) {
  test(`.gitignore is unchanged if ${title}`, needsGit, (t) => {
    const { state, git, readRules } = createFolder(t, files);
    git('init', '-q');
    assert.deepEqual(ignoreState(state), []);
    assert.equal(readRules(), files['.gitignore']);
  });
}

const planOfRedis = (action: string): Plan =>
  ({
    resource_changes: [{ type: 'google_redis_instance', change: { actions: [action] } }],
  }) as unknown as Plan;

test('a tracked state blocks a new store until the printed command has run', needsGit, (t) => {
  const { state, git } = createFolder(t);
  git('init', '-q');
  git('add', '-A');
  ignoreState(state);
  const [risk] = findExposedPasswords(state, planOfRedis('create'));
  assert.throws(() => requireNoLoss(risk ? [risk] : [], []), /This change could leak a password, so/);
  execSync(/git -C .*/.exec(risk?.remedy ?? '')?.[0] ?? assert.fail('no command'));
  git('add', '-A');
  assert.deepEqual(findExposedPasswords(state, planOfRedis('create')), []);
});

test('a tracked state does not block a plan that creates no store', needsGit, (t) => {
  const { state, git } = createFolder(t);
  git('init', '-q');
  git('add', '-A');
  assert.deepEqual(findExposedPasswords(state, planOfRedis('update')), []);
});
