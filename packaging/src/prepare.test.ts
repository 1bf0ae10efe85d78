import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';

/** Runs prepare.js as a git install does, in a package whose build prints one line. */
function outputOfInstall(t: TestContext, nodeVersion: string): string {
  const cwd = mkdtempSync(join(tmpdir(), 'prepare-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  mkdirSync(join(cwd, 'node_modules/typescript'), { recursive: true });
  const manifest = { engines: { node: '>=22' }, scripts: { 'build:git': 'echo building >&2' } };
  writeFileSync(join(cwd, 'package.json'), JSON.stringify(manifest));
  const env = {
    PATH: process.env['PATH'],
    INIT_CWD: tmpdir(),
    npm_config_update_notifier: 'false',
    npm_config_user_agent: `pnpm/10.0.0 npm/? node/v${nodeVersion} linux x64`,
  };
  const script = join(import.meta.dirname, '../prepare.js');
  return spawnSync(process.execPath, [script], { cwd, env, encoding: 'utf8' }).stderr;
}

test('a git install on Node 20 warns before it builds', (t) => {
  assert.match(
    outputOfInstall(t, '20.20.2'),
    /^warning: .* Node 22 or later.* Node 20\.20\.2\.\n[^]*building/,
  );
});

test('a git install on Node 22 builds without a warning', (t) => {
  const output = outputOfInstall(t, '22.18.0');
  assert.match(output, /building/);
  assert.doesNotMatch(output, /warning:/);
});
