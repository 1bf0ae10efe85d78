/** Desk's API against the subscribers of a config file under `pubsub-guarantees dev`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { guarantees, PermanentError } from 'pubsub-guarantees/app';
import { until } from 'pubsub-guarantees-emulator';
import { identifierHash } from '#shared/core/hash.ts';
import { startDev } from './dev-stack.ts';

const CONFIG = `
functions:
  sorter: { kind: fifo, from: raw, to: sorted }
subscribers:
  billing: { topic: orders, once: true, inOrder: true, later: true }
  bystander: { topic: orders, later: false }
  reader: { topic: sorted, inOrder: true }
`;

test('Desk looks up, skips and relaunches the messages of a subscriber', async (t) => {
  const dev = await startDev(CONFIG);
  Object.assign(process.env, dev.environment);
  const app = guarantees({ log: { info() {}, warn() {}, error() {} } });
  t.after(async () => {
    await app.close();
    await dev.close();
    for (const name of Object.keys(dev.environment)) delete process.env[name];
  });
  const site = `${dev.environment['LOCAL_STACK_CONTROL']}/desk`;
  // The example on the publish page uses this config's topic, and includes the attributes that billing's `once` and
  // `inOrder` need.
  assert.match(
    await (await fetch(`${site}/publish?example=later`)).text(),
    /selected>orders<.*dedupId=example-\w+\nsequenceKey=example-\w+\nsequence=1\ndelay=3888000/s,
  );
  const api = `${site}/api/v1`;
  const read = async (path: string): Promise<string> => (await fetch(`${api}/${path}`)).text();
  const shows = async (path: string, expected: RegExp): Promise<void> => {
    let text = '';
    await until(
      async () => expected.test((text = await read(path))),
      () => `${path}: ${text}`,
      50,
    );
  };
  const post = async (path: string, input: object): Promise<string> => {
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${api}/${path}`, { method: 'POST', headers, body: JSON.stringify(input) });
    const text = await response.text();
    assert.ok(response.ok, text);
    return text;
  };
  const applyPlan = async (path: string, input: object): Promise<void> => {
    const { id } = JSON.parse(await post(path, input));
    await post('plans/apply', { id, reason: 'test' });
  };

  const broken = new Set(['poison', 'repaired']);
  const billed: string[] = [];
  const seen: string[] = [];
  app.subscribe('billing', (message) => {
    const body = message.json<string>();
    if (broken.has(body)) throw new PermanentError('DECLINED', 'The card was declined.');
    billed.push(body);
  });
  app.subscribe('bystander', (message) => void seen.push(message.json()));
  await app.publish('orders', 'paid', { dedupId: 'paid' });
  await app.publish('orders', 'repaired', { dedupId: 'repaired' });
  await app.publish('orders', 'poison', { sequenceKey: 'c7', sequence: 1 });
  await app.publish('orders', 'second', { sequenceKey: 'c7', sequence: 2 });

  await shows('lookup?dedupId=paid', /"consumer":"billing","state":"done"/);
  await shows('lookup?sequenceKey=c7&number=1&consumer=billing', /"state":"blocked"/);
  assert.match(await read(`lookup?q=${identifierHash('c7').slice(1)}`), /"state":"blocked"/);
  await shows('overview', /"blockedStreams":1/);
  assert.deepEqual(JSON.parse(await read('overview')).problems, []);
  const page = await read('../../overview');
  assert.match(
    page,
    /billing: 1 stream is blocked.*Consumers of sorted.*reader.*Consumers of orders.*billing.*bystander/s,
  );
  assert.doesNotMatch(page, /No problems/);
  await shows('outbox/status?consumer=billing', /"retrying":\[\]/);
  await shows('windows', /"fit":true/);
  assert.match(await read('windows?consumer=billing'), /"from":"default of once\.retention"/);
  await shows('schedules/list', /"consumer":"billing"/);
  await shows('sagas/list', /"consumer":"billing"/);

  await shows('dead-letters/list', /DECLINED/);
  broken.delete('repaired');
  await applyPlan('dead-letters/relaunch', { consumer: 'billing' });
  await until(() => billed.includes('repaired'), 'the relaunch arrives');
  assert.deepEqual(billed, ['paid', 'repaired']);

  await applyPlan('streams/skip', { keys: ['c7'], consumer: 'billing' });
  await dev.advance('2m');
  await until(() => billed.includes('second'), 'the stream continues');
  assert.deepEqual(billed, ['paid', 'repaired', 'second']);
  assert.deepEqual(seen.toSorted(), ['paid', 'poison', 'repaired', 'second']);
});

test("Desk's overview reports a failing handler, an unread return subscription and an unreachable database", async (t) => {
  // Nothing listens at this address. Desk's failed connection proves that it received the variable.
  const DATABASE_URL = 'postgresql://127.0.0.1:1/shop';
  const dev = await startDev(
    'subscribers:\n  billing: { topic: orders, retry: { after: [1h] }, throttle: { limit: 5, per: 1s } }\n  nacked: { topic: refunds }\n  unread: { topic: other }\n',
    {
      DATABASE_URL,
    },
  );
  Object.assign(process.env, dev.environment);
  const app = guarantees({ log: { info() {}, warn() {}, error() {} } });
  t.after(async () => {
    await app.close();
    await dev.close();
    for (const name of Object.keys(dev.environment)) delete process.env[name];
  });
  const read = async (path: string): Promise<string> =>
    (await fetch(`${dev.environment['LOCAL_STACK_CONTROL']}/desk/api/v1/${path}`)).text();
  const overviewUntil = async (isExpected: (text: string) => boolean): Promise<void> => {
    let text = '';
    await until(
      async () => isExpected((text = await read('overview'))),
      () => text,
      50,
    );
  };
  let isFixed = false;
  app.subscribe('billing', () => {
    if (!isFixed) throw new Error('No tax rate.');
  });
  await app.publish('orders', 17, { dedupId: 'order-17' });
  await overviewUntil((text) => /billing: 1 message is failing. Last error: [^"]*No tax rate/.test(text));
  assert.match(
    await read('lookup?q=order-17'),
    /"verdict":"[^"]*failed once, and will be retried at[^"]*No tax rate/,
  );
  assert.match(await read('../../overview'), /retry after 1h; throttle 5 per 1s/);
  assert.match(await read(`lookup?q=${encodeURIComponent(identifierHash('order-17'))}`), /No tax rate/);
  assert.doesNotMatch(await read('lookup?q=order-17'), /only the log shows/);

  app.subscribe('nacked', () => assert.ok(isFixed, 'No bank'));
  await app.publish('refunds', 17, { dedupId: 'refund-17' });
  await overviewUntil((text) => /nacked: 1 message is failing. Last error: [^"]*No bank/.test(text));
  assert.match(
    await read('lookup?q=refund-17'),
    /"verdict":"[^"]*will be redelivered[^"]*No bank[^"]*only the log shows/,
  );

  isFixed = true;
  await app.publish('unread-return', 18);
  await dev.advance('70m');
  await overviewUntil((text) => !text.includes('is failing'));
  const overview = await read('overview');
  assert.match(overview, /unread: 1 retried or delayed message is waiting in the subscription unread-return/);
  assert.match(overview, /"consumer":"unread","crossed":\[\],"backlog":1/);
  assert.match(overview, /"unread":\["the jobs"\]/);
});
