import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readModule, textOf } from './module.ts';

const ROOT = join(import.meta.dirname, '../../..');
const modules = await Promise.all(
  ['stack', 'subscriber'].map((name) => readModule(join(ROOT, 'terraform/modules', name), name)),
);

test("docs/start/own-infrastructure.md has one row for each grant to the user's account", () => {
  const granted = modules
    .flatMap(({ resources }) => resources)
    .filter(({ body }) => /local\.(app|cloud_sql_clients)\b/.test(textOf(body['member'])))
    .map(({ body }) => textOf(body['role']).replace(/.*app_engine_role.*/, 'republisher_tasks'));
  const page = readFileSync(join(ROOT, 'docs/start/own-infrastructure.md'), 'utf8');
  const [, table = ''] = /^\| `deploy` grants(.*?)\n\n/ms.exec(page) ?? [];
  assert.deepEqual(table.match(/(?<=^\| `)[^`]+/gm)?.toSorted(), granted.toSorted());
});
