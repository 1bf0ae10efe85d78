import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { libraryCommand } from '../assets.ts';
import { FOLDER, load } from '../config/config-fixture.ts';

test('package prints the errors of a file that loses messages, and records them to stop the plan', () => {
  const { path } = load(
    'functions: { one: { kind: dedup, from: aaa, to: bbb, latest: { key: body:/id, version: value:1 } } }',
  );
  const out = join(FOLDER, 'infra');
  const args = ['--conditions=source', libraryCommand(), 'package', '--config', path, '--out', out];
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  assert.equal(status, 0, stderr);
  assert.match(stderr, /:1: latest\.version of one is a constant/);
  const { problems } = JSON.parse(readFileSync(join(out, 'resolved.json'), 'utf8')) as { problems: string[] };
  assert.match(problems.join(), /latest\.version of one is a constant/);
});
