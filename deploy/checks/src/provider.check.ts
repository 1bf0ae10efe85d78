/**
 * Validates and plans the examples with Google's provider, which checks values, conflicting arguments and sensitive
 * outputs. To test the oldest supported provider, set TERRAFORM_OLDEST_PLUGINS to its folder.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { after, test } from 'node:test';
import { listFolders } from './module.ts';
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
  for (const name of await listFolders(join(there.folder, 'examples'))) {
    const example = `examples/${name}`;
    outputOf(await there.run(example, 'init', '-backend=false', '-no-color'));
    outputOf(await there.run(example, 'validate', '-no-color'));
    const manifest = await readFile(join(there.folder, example, '.terraform/modules/modules.json'), 'utf8');
    const { Modules: called } = JSON.parse(manifest) as { Modules: readonly { Dir: string }[] };
    for (const { Dir } of called) validated.add(basename(Dir));
  }
  const uncalled = (await listFolders(join(there.folder, 'modules'))).filter((name) => !validated.has(name));
  assert.deepEqual(uncalled, [], 'No example calls these modules, so they were not validated.');
});

// Together, these cases cover every resource of every module.
for (const name of Object.keys(CASES).filter((one) => !one.startsWith('complete'))) {
  test(`terraform plan of ${name} prints no warning`, { skip }, async (t) => {
    assert.ok(there);
    const said = outputOf(await runPlan(there, name));
    assert.equal(/^Warning:.*/ms.exec(said)?.[0], undefined);
    const lock = await readFile(join(there.folder, folderOf(name), '.terraform.lock.hcl'), 'utf8');
    t.diagnostic(`google ${/version += "(.*)"/.exec(lock)?.[1]}: ${/^Plan:.*/m.exec(said)?.[0]}`);
  });
}

test('terraform test passes for the examples', { skip }, async () => {
  assert.ok(there);
  for (const example of ['minimal', 'complete', 'existing-project']) {
    assert.match(outputOf(await there.run(`examples/${example}`, 'test', '-no-color')), /1 passed, 0 failed/);
  }
});

test("the README's import blocks replace nothing, and importing a subscription with another filter fails", {
  skip,
}, async () => {
  assert.ok(there);
  const page = await readFile(
    new URL('../../../terraform/examples/complete/README.md', import.meta.url),
    'utf8',
  );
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
