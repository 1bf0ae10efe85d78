/** Plans services with `url` next to a service that uses Postgres and Redis. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { deriveTopology, loadConfig } from '../../../src/config/index.ts';
import { at, text } from '../facts/values.ts';
import { listOf, objectOf } from '../google/call.ts';
import { needsProvider } from '../google/server.ts';
import type { Json } from '../module.ts';
import { outputOf } from '../plans.ts';
import { terraform } from '../terraform.ts';
import { grantsOf, initRoot, planStack, ROOT, runStackPlan } from './root.ts';

const URL_WITH_TOKEN = 'https://billing.example/push?token=hunter2&a=b';
const CONFIG = `project: demo-project
region: europe-west1
subscribers:
  billing: { topic: orders, inOrder: true, later: true }
  reports: { topic: orders, later: true }
  unlisted: { topic: orders, once: true, store: redis, later: false }
stores:
  postgres: { secret: database-url, instance: "demo-project:europe-west1:shop" }
  redis: { secret: redis-url }
  network: shop
services:
  api: { command: node api.mts, alwaysOn: true }
  plain:
    url: ${URL_WITH_TOKEN}
    subscribers: [billing]
    env: { ORDER_START: 0 }
  hidden:
    url: { secret: reports-url }
    subscribers: [reports]
    alwaysOn: true
    memory: 1Gi
    env: { HANDLER_TIMEOUT: 59m, NODE_OPTIONS: --max-semi-space-size=16 }
`;

test('the plan of services with url', needsProvider, async (t) => {
  const there = (await terraform())!;
  t.after(async () => there.close());
  outputOf(await initRoot(there));
  const plan = await planStack(there, CONFIG);
  const templateOf = (name: string): Json | undefined =>
    at(
      plan.resources.find(({ values }) => values['name'] === name && 'template' in values)!.values,
      'template',
    );

  await t.test('a proxy has its URL and the variables that dev derives', () => {
    const { services } = deriveTopology(loadConfig(join(there.folder, ROOT, 'pubsub-guarantees.yaml')));
    for (const { name, variables, secrets } of services.slice(1)) {
      const env = listOf(objectOf(at(templateOf(name), 'containers'))['env'])
        .filter((each) => each['name'] !== 'PUBSUB_GUARANTEES')
        .map((each) => [each['name'], at(each, 'value_source', 'secret_key_ref', 'secret') ?? each['value']]);
      assert.deepEqual(Object.fromEntries(env), { PUSH_URL: URL_WITH_TOKEN, ...variables, ...secrets });
    }
    assert.match(grantsOf(plan, 'hidden-run').join(), /reports-url/);
  });

  await t.test("the user's own service gets no mmap threshold", () => {
    assert.match(JSON.stringify(templateOf('plain')), /MALLOC_/);
    assert.doesNotMatch(JSON.stringify(templateOf('api')), /MALLOC_/);
  });

  await t.test('a proxy has no access to the other stores or to an unlisted subscriber', () => {
    const accessOf = (name: string): string =>
      JSON.stringify([templateOf(name), grantsOf(plan, `${name}-run`)]);
    for (const pattern of [/database-url/, /redis-url/, /cloudsql/, /PRIVATE_RANGES/, /unlisted: roles/]) {
      assert.match(accessOf('api'), pattern);
      assert.doesNotMatch(accessOf('plain') + accessOf('hidden'), pattern);
    }
  });

  await t.test('guarantees.json describes each proxy', () => {
    const services = at(JSON.parse(text(plan.outputs['desk'])) as Json, 'services');
    assert.deepEqual(
      ['api', 'plain', 'hidden'].map((name) => at(services, name, 'proxy')),
      [
        undefined,
        { origin: 'https://billing.example', handlerTimeout: '310s', orderStart: '0' },
        { handlerTimeout: '59m' },
      ],
    );
  });

  await t.test('the alerts name each proxy', () => {
    const alerts = JSON.stringify(
      plan.resources.filter(({ address }) => address.includes('module.monitoring')),
    );
    for (const name of ['plain', 'hidden']) assert.ok(alerts.includes(`\\"${name}\\"`), name);
  });

  await t.test('neither the printed plan nor an error has the token', async () => {
    assert.doesNotMatch(outputOf(await there.run(ROOT, 'show', '-no-color', 'plan.out')), /hunter2/);
    const invalid = await runStackPlan(there, CONFIG.replace('https:', 'http:')).catch(String);
    // The edited file stays, and now differs from the packaged file.
    const stale = await there.run(ROOT, 'plan', '-no-color', '-input=false', '-refresh=false');
    assert.match(JSON.stringify(invalid), /services.plain.url is not valid/);
    assert.match(JSON.stringify(stale), /differs from the packaged config file in: services/);
    assert.doesNotMatch(JSON.stringify([invalid, stale]), /hunter2/);
  });
});
