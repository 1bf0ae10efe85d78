import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';

const ROOT = join(import.meta.dirname, '../../..');
const PRINTED = [
  '{docs,terraform/modules}/**/*.md',
  '{.,*}/README.md',
  '{shared,deploy,emulator}/src/**/!(*.test).ts',
];

test('every Redis client in the manual, a doc comment or a message has a socketTimeout', () => {
  const clients = globSync(PRINTED, { cwd: ROOT }).flatMap(
    (file) => readFileSync(join(ROOT, file), 'utf8').match(/new Redis\(.*\)/g) ?? [],
  );
  assert.ok(clients.length > 5);
  assert.deepEqual(
    clients.filter((client) => !client.includes('socketTimeout')),
    [],
  );
});
