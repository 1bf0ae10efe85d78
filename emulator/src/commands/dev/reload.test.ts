import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { programPath } from '../../../../deploy/src/assets.ts';
import { until } from '../../until.ts';
import { APP_PRELUDE, clientOf, outputReader, project, save } from './fixture.ts';

const PULLED = `subscribers:
  billing: { topic: orders, once: true }
  audit: { topic: orders }
`;
const PUSHED = `subscribers:
  billing: { topic: orders, once: true, later: true }
  unique: { topic: unique }
functions:
  filter: { kind: dedup, from: orders, to: unique, env: { STRICT_ATTRIBUTES: harmful } }
services:
  worker: { command: node --conditions=source worker.mjs, subscribers: [billing] }
`;
const WORKER = `${APP_PRELUDE}
  app.subscribe('billing', async (message) => console.log('billing got', message.text()));`;

test('plain dev applies each save of the config file', async (t) => {
  const shop = project(t, PULLED, { 'worker.mjs': WORKER });
  const dev = shop.dev('--verbose');
  const { request, publish, pull, receive } = clientOf(await shop.ready(dev));
  const next = outputReader(dev);
  const untilNoPushIsOpen = (): Promise<unknown> =>
    until(async () => (await request('state')).includes('"pushing":0'), 'no push is open');
  const saveConfig = async (text: string, result = /^Reloaded pubsub-guarantees.yaml/m): Promise<unknown> => {
    await untilNoPushIsOpen();
    save(shop.path('pubsub-guarantees.yaml'), text);
    return next(result);
  };
  const waitingTasks = (): Promise<string> => request('desk/waiting');
  // On a frozen clock, a message that failed during a reload would stay in its backoff.
  await request('clock/freeze', {});

  await t.test('a subscriber that moves into a service gets its backlog pushed', async () => {
    await publish('orders', 'backlog', { dedupId: 'a' });
    assert.match(await request('desk/api/v1/dead-letters/groups'), /^\{/);
    await saveConfig(PUSHED, /^warning: .*"audit" is removed[^]*^Reloaded pubsub-guarantees.yaml/m);
    await next(/worker +billing got backlog/);
    assert.match(
      readFileSync(shop.path('.pubsub-guarantees/dev.env'), 'utf8'),
      /"runBy":\{"billing":"worker"\}/,
    );
  });

  await t.test('an added function runs, and Desk knows it', async () => {
    await publish('orders', 'new', { dedupId: 'b' });
    assert.deepEqual(await receive('unique', 1), ['new']);
    await next(/billing got new/);
    assert.match(await request('desk/doctor?consumer=filter'), /Checks: \d+ skipped, \d+ ok/);
  });

  await t.test(
    'an invalid file and a new project are reported with their lines, and change nothing',
    async () => {
      await saveConfig(
        PUSHED.replace('once', 'onse'),
        /yaml:2: unknown key "onse".*\nThe previous config stays/,
      );
      await saveConfig(`${PUSHED}project: my-shop`, /yaml:8: project changed, which needs a restart/);
      await publish('orders', 'still', { dedupId: 'c' });
      await next(/billing got still/);
    },
  );

  await t.test('the service keeps its port and its records', async () => {
    await saveConfig(PUSHED);
    await publish('orders', 'backlog', { dedupId: 'a' });
    await next(/billing +duplicate: /);
    assert.equal(new Set(dev.out().match(/Listening on .*/g)).size, 1);
  });

  await t.test('a subscriber that leaves its service and drops later pulls its delayed message', async () => {
    await publish('orders', 'delayed', { dedupId: 'd', delay: '3600' });
    await until(async () => (await waitingTasks()).includes('delayed'), 'the message waits');
    await saveConfig(PULLED);
    await publish('orders', 'pulled', { dedupId: 'e' });
    assert.deepEqual(await pull('billing'), ['pulled']);
    await request('clock/advance', { by: '61m' });
    assert.deepEqual(await receive('billing-return', 1), ['delayed']);
  });

  await t.test(
    'a subscriber keeps its topic until its backlog is handled, even after it was removed',
    async () => {
      const moved = PULLED.replace('audit: { topic: orders', 'audit: { topic: refunds');
      await saveConfig(moved, /audit still reads orders[^]*Reloaded/);
      assert.deepEqual(await pull('audit'), ['backlog', 'new', 'still', 'backlog', 'delayed', 'pulled']);
      await saveConfig(moved);
      await publish('refunds', 'refund');
      assert.deepEqual(await pull('audit'), ['refund']);
    },
  );

  await t.test('a reset and a load keep the resources of the current file', async () => {
    await saveConfig(PUSHED);
    await request('reset', {});
    await publish('orders', 'after reset', { dedupId: 'f' });
    await next(/billing got after reset/);
    await untilNoPushIsOpen();
    await request('load', JSON.parse(await request('save')) as object);
    await publish('orders', 'after load', { dedupId: 'g' });
    await next(/billing got after load/);
  });

  await t.test("a saga's module that throws is reported, and its next save starts the function", async () => {
    const sagas = `export { default } from ${JSON.stringify(programPath('exampleSagas'))};`;
    save(shop.path('sagas.ts'), `${sagas} throw new Error('broken sagas');`);
    await saveConfig(
      'functions: { food: { kind: saga, from: saga, steps: [food-payments], module: ./sagas.ts } }',
      /no messages until you save a fix.*broken sagas[^]*Reloaded/,
    );
    await publish('saga', 'not a saga event');
    save(shop.path('sagas.ts'), sagas);
    await next(/deadLetterConsumer=food/);
    assert.doesNotMatch(dev.out(), /push of .*\/ failed/);
  });

  dev.process.kill('SIGINT');
  assert.equal(await dev.ended, 0, dev.err());
});

test('plain dev watches a file with extends and its current base', async (t) => {
  const shop = project(t, PULLED, { 'staging.yaml': 'extends: pubsub-guarantees.yaml' });
  const dev = shop.dev('--config', 'staging.yaml');
  await shop.ready(dev);
  const next = outputReader(dev);
  save(shop.path('pubsub-guarantees.yaml'), `${PULLED}  added: { topic: orders }`);
  await next(/^Reloaded pubsub-guarantees.yaml[^]*added/m);
  save(shop.path('staging.yaml'), 'extends: common.yaml');
  await next(/staging.yaml:1: there is no file common.yaml/);
  save(shop.path('common.yaml'), PULLED);
  await next(/^Reloaded common.yaml/m);
  dev.process.kill('SIGINT');
  assert.equal(await dev.ended, 0, dev.err());
});
