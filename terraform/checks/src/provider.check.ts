/**
 * The examples as Google's provider validates and plans them, with its checks of values, of arguments that exclude each
 * other and of sensitive outputs. TERRAFORM_OLDEST_PLUGINS may name a folder with the oldest provider that the modules
 * accept, which these tests then use.
 */
import assert from 'node:assert/strict';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { after, test } from 'node:test';
import { needsProvider } from './google/server.ts';
import { CASES, folderOf, outputOf, runPlan } from './plans.ts';
import { terraform } from './terraform.ts';

const oldest = process.env['TERRAFORM_OLDEST_PLUGINS'];
if (oldest) process.env['TERRAFORM_PLUGINS'] = oldest;
const there = await terraform();
const { skip } = needsProvider;
after(async () => there?.close());

// Validating an example also validates every module that it calls, even with `count = 0`.
test('every example and every module passes terraform validate', { skip }, async () => {
  assert.ok(there);
  const validated = new Set<string>();
  for (const name of await readdir(join(there.folder, 'examples'))) {
    const example = `examples/${name}`;
    outputOf(await there.run(example, 'init', '-backend=false', '-no-color'));
    outputOf(await there.run(example, 'validate', '-no-color'));
    const manifest = await readFile(join(there.folder, example, '.terraform/modules/modules.json'), 'utf8');
    const { Modules: called } = JSON.parse(manifest) as { Modules: readonly { Dir: string }[] };
    for (const { Dir } of called) validated.add(basename(Dir));
  }
  const uncalled = (await readdir(join(there.folder, 'modules'))).filter((name) => !validated.has(name));
  assert.deepEqual(uncalled, [], 'No example calls these modules, so they were not validated.');
});

// Between them these have every resource of every module.
for (const name of Object.keys(CASES).filter((one) => !one.startsWith('complete'))) {
  test(`${name} is planned without a warning`, { skip }, async (t) => {
    assert.ok(there);
    const said = outputOf(await runPlan(there, name));
    assert.equal(/^Warning:.*/ms.exec(said)?.[0], undefined);
    const lock = await readFile(join(there.folder, folderOf(name), '.terraform.lock.hcl'), 'utf8');
    t.diagnostic(`google ${/version += "(.*)"/.exec(lock)?.[1]}: ${/^Plan:.*/m.exec(said)?.[0]}`);
  });
}

test('the tests of the examples pass', { skip }, async () => {
  assert.ok(there);
  for (const example of ['minimal', 'complete', 'existing-project']) {
    assert.match(outputOf(await there.run(`examples/${example}`, 'test', '-no-color')), /1 passed, 0 failed/);
  }
});

test('the import blocks of the README replace nothing, and a subscription with another filter is refused', {
  skip,
}, async () => {
  assert.ok(there);
  const page = await readFile(new URL('../../examples/complete/README.md', import.meta.url), 'utf8');
  const blocks = (page.match(/^import \{[^}]*\}/gm) ?? [])
    .join('\n')
    .replaceAll('PROJECT', 'demo-project')
    .replaceAll('REGION', 'europe-west1')
    .replaceAll('DATABASE', 'pubsub-guarantees');
  await writeFile(join(there.folder, 'examples/complete/imports.tf'), blocks);
  const add = (api: string, path: string, fields = {}) => {
    const name = `projects/demo-project/${path}`;
    there.apis.resources.set(`${api}/${name}`, { name, ...fields });
  };
  const topic = 'projects/demo-project/topics/orders';
  add('pubsub', 'topics/orders');
  add('pubsub', 'subscriptions/orders-once-push', { topic });
  add('cloudtasks', 'locations/europe-west1/queues/delay-a', { state: 'RUNNING' });
  add('firestore', 'databases/pubsub-guarantees', { locationId: 'europe-west1', type: 'FIRESTORE_NATIVE' });
  assert.match(outputOf(await runPlan(there, 'complete-redis')), /^Plan: 5 to import, .* 0 to destroy/m);
  add('pubsub', 'subscriptions/orders-once-push', { topic, filter: 'attributes:urgent' });
  assert.match(
    (await runPlan(there, 'complete-redis')).output,
    /subscription\.push\s+has\s+lifecycle\.prevent_destroy/,
  );
});
