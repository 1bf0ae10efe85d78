/** Tests the npm scripts with the arguments that people type before they read the manual. */
import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { spawnSync } from 'node:child_process';

const ROOT = join(import.meta.dirname, '../../..');
const run = (cwd, line) =>
  spawnSync(`npm run --silent ${line}`, { cwd, shell: true, encoding: 'utf8', timeout: 120_000 });

for (const script of ['start', 'demo', 'test', 'bench', 'chaos', 'package', 'accept']) {
  test(`${script} prints its usage for --help`, () => {
    const { status, stdout } = run(ROOT, `${script} -- --help`);
    assert.equal(status, 0);
    assert.match(stdout, /^(Usage:|  --help)/m);
  });

  test(`${script} names an unknown option in one line`, () => {
    const { status, stderr } = run(ROOT, `${script} -- --nope`);
    assert.equal(status, 2);
    assert.match(stderr, /^.*--nope.*\n$/);
  });
}

test('a clone without dependencies advises npm ci', (t) => {
  const clone = mkdtempSync(join(tmpdir(), 'clone-'));
  t.after(() => rmSync(clone, { recursive: true }));
  for (const file of ['package.json', 'packaging/check-install.js'])
    cpSync(join(ROOT, file), join(clone, file));
  for (const script of ['start', 'demo', 'test']) {
    const { status, stderr } = run(clone, script);
    assert.equal(status, 1);
    assert.match(stderr, /^error: .*"npm ci".*\n$/);
  }
});
