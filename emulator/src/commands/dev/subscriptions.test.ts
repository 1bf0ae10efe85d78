import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { load } from '../../../../deploy/src/config/config-fixture.ts';
import { deriveTopology } from '../../../../deploy/src/config/index.ts';
import { devSummary } from './summary.ts';
import { clientOf, outputReader, project, save } from './fixture.ts';

const README = readFileSync(new URL('../../../../README.md', import.meta.url), 'utf8');
const CONFIG = /```yaml\n(.*?)```/s.exec(README)[1];

test("dev runs the README's subscriptions", async (t) => {
  const shop = project(t, CONFIG);
  const dev = shop.dev();
  const environment = await shop.ready(dev);
  const { request, publish, receive } = clientOf(environment);
  const next = outputReader(dev);
  const saveConfig = async (text) => {
    save(shop.path('pubsub-guarantees.yaml'), text);
    await next(/^Reloaded/m);
  };
  const isExactlyOnce = async (name) =>
    JSON.parse(await request(`v1/projects/my-shop/subscriptions/${name}`)).enableExactlyOnceDelivery === true;

  await t.test('the summary lists them, and says how a client connects', () => {
    assert.match(dev.out(), /projects\/my-shop\/subscriptions\/tracking +parcels-sorted/);
    const variables = `PUBSUB_EMULATOR_HOST=${environment.PUBSUB_EMULATOR_HOST} GOOGLE_CLOUD_PROJECT=my-shop`;
    assert.ok(dev.out().includes(variables), dev.out());
    assert.doesNotMatch(dev.out(), /no reader/);
  });

  await t.test("they keep each function's output", async () => {
    await publish('orders', 'paid', { dedupId: 'order-1' });
    await publish('reminders', 'due', { delay: '1s' });
    for (const sequence of ['2', '1']) await publish('parcels', sequence, { sequenceKey: 'box', sequence });
    assert.deepEqual(await receive('invoices', 1), ['paid']);
    assert.deepEqual(await receive('mailer', 1), ['due']);
    assert.deepEqual(await receive('tracking', 2), ['1', '2']);
  });

  await t.test('a change of exactlyOnce keeps the backlog', async () => {
    await publish('orders-unique', 'waiting');
    assert.equal(await isExactlyOnce('invoices'), true);
    await saveConfig(CONFIG.replace(', exactlyOnce: true', ''));
    assert.equal(await isExactlyOnce('invoices'), false);
    assert.deepEqual(await receive('invoices', 1), ['waiting']);
  });

  await t.test("a reload that adds a topic's outbox shows it in Desk, and its removal warns", async () => {
    await saveConfig(`${CONFIG}topics: { orders: { outbox: true } }`);
    assert.match(await request('desk/outbox/status?consumer=orders-once'), /the outbox in Firestore/);
    await saveConfig(CONFIG);
    assert.match(dev.out(), /`env.OUTBOX` of "orders-once" is removed.*stay unpublished/);
  });

  await t.test('a reload names the topic whose subscription was removed', async () => {
    await saveConfig(CONFIG.replace(/ +mailer:.*\n/, ''));
    await next(/has no reader for reminders-due\.\n/);
    assert.match(dev.out(), /deploy would reject this change. Subscription "mailer" is removed/);
  });
});

test("the summary names Firestore's variable only if a topic has outbox", () => {
  const summaryOf = (text) => {
    const config = load(text);
    const urls = () => ({ functions: {}, services: {} });
    const stack = { config, topology: deriveTopology(config), addresses: { firestore: 'host:1' }, urls };
    return devSummary(stack, [], undefined);
  };
  assert.match(summaryOf(`${CONFIG}topics: { parcels: { outbox: true } }`), /FIRESTORE_EMULATOR_HOST=host:1/);
  assert.doesNotMatch(summaryOf(CONFIG), /FIRESTORE_EMULATOR_HOST/);
});
