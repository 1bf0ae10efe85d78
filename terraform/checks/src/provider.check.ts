/**
 * The examples as Google's own provider plans them, with its checks of values, of arguments that
 * exclude each other and of sensitive outputs. It needs no account: a plan of new resources calls no API, and an import
 * reads from a server of this file. Skipped where Terraform or the provider cannot be had.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, join } from 'node:path';
import { after, test } from 'node:test';
import { CASES, outputOf, runPlan } from './plans.ts';
import { reasonToSkip, terraform } from './terraform.ts';

const PROJECT = 'projects/demo-project';
const subscription = { topic: `${PROJECT}/topics/orders`, filter: '' };
/** What exists, by its path in Google's REST APIs. */
const EXISTING: Readonly<Record<string, object>> = {
  [`${PROJECT}/topics/orders`]: {},
  [`${PROJECT}/subscriptions/orders-once-push`]: subscription,
  [`${PROJECT}/locations/europe-west1/queues/delay-a`]: { state: 'RUNNING' },
  [`${PROJECT}/databases/pubsub-guarantees`]: { locationId: 'europe-west1', type: 'FIRESTORE_NATIVE' },
  'apps/demo-project': { id: 'demo-project', locationId: 'europe-west' },
};
const apis = createServer(({ url = '' }, response) => {
  const name = url.replace(/^\/v1\/([^?]*).*/, '$1');
  response.writeHead(name in EXISTING ? 200 : 404).end(JSON.stringify({ name, ...EXISTING[name] }));
}).listen(0, '127.0.0.1');
await once(apis, 'listening');
const endpoint = `http://127.0.0.1:${(apis.address() as AddressInfo).port}/v1/`;
const there = await terraform(
  'real',
  Object.fromEntries(
    ['PUBSUB', 'CLOUD_TASKS', 'FIRESTORE', 'APP_ENGINE'].map((api) => [
      `GOOGLE_${api}_CUSTOM_ENDPOINT`,
      endpoint,
    ]),
  ),
);
const init = await there?.run('examples/minimal', 'init', '-backend=false', '-no-color');
const skip = reasonToSkip(init);
after(async () => {
  apis.close();
  await there?.close();
});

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
    t.diagnostic(`${/google v[\d.]*\d/.exec(init?.output ?? '')?.[0]}: ${/^Plan:.*/m.exec(said)?.[0]}`);
  });
}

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
  assert.match(outputOf(await runPlan(there, 'complete-redis')), /^Plan: 5 to import, .* 0 to destroy/m);
  subscription.filter = 'attributes:urgent';
  assert.match(
    (await runPlan(there, 'complete-redis')).output,
    /subscription\.push\s+has\s+lifecycle\.prevent_destroy/,
  );
});
