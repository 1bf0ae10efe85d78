import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { type Files, readFolder } from './files.ts';
import { updateFolder } from './output-folder.ts';

const filesOf = (texts: Record<string, string>): Files =>
  new Map(Object.entries(texts).map(([path, text]) => [path, Buffer.from(text)]));

function scratch(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'output-'));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

test("updateFolder replaces and deletes its generated files, and keeps the user's files", (t) => {
  const out = join(scratch(t), 'new/infra');
  updateFolder(out, filesOf({ 'a/one': '1', 'a/old': 'x', 'a/edited': 'x', 'b/c/old': 'x', 'run.sh': '' }));
  writeFileSync(join(out, 'a/edited'), 'mine');
  writeFileSync(join(out, 'a/main.tf'), 'mine');
  updateFolder(out, filesOf({ 'a/one': '2', 'run.sh': '' }));
  assert.deepEqual(
    readFolder(out),
    filesOf({ 'a/one': '2', 'a/edited': 'mine', 'a/main.tf': 'mine', 'run.sh': '' }),
  );
  assert.equal(existsSync(join(out, 'b')), false);
  assert.equal(statSync(join(out, 'run.sh')).mode & 0o777, 0o755);
});

test("updateFolder changes nothing if it would overwrite an edited file, a user's file or a folder", (t) => {
  const out = scratch(t);
  updateFolder(out, filesOf({ own: '1', edited: '1' }));
  for (const name of ['edited', 'foreign', 'deploy']) writeFileSync(join(out, name), 'mine');
  mkdirSync(join(out, 'folder'));
  const before = readFolder(out);
  const next = filesOf({
    own: '2',
    edited: '2',
    foreign: '2',
    'deploy/run.sh': '2',
    folder: '2',
    added: '2',
  });
  assert.throws(
    () => updateFolder(out, next),
    /:\n {2}edited\n {2}foreign\n {2}deploy\/run\.sh\n {2}folder\nMove/,
  );
  assert.deepEqual(readFolder(out), before);
});

test('if the hash manifest is corrupt, updateFolder rejects existing files whose content would change', (t) => {
  const out = scratch(t);
  updateFolder(out, filesOf({ a: '1' }));
  writeFileSync(join(out, '.pubsub-guarantees-files.json'), '<<<<<<<');
  assert.throws(() => updateFolder(out, filesOf({ a: '2' })), /Nothing was written/);
  updateFolder(out, filesOf({ a: '1' }));
  updateFolder(out, filesOf({ a: '2' }));
  assert.equal(readFileSync(join(out, 'a'), 'utf8'), '2');
});
