/** Tests failures under push delivery, with this process as the service and the local stack as its caller. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { Pool } from 'pg';
import { retry } from 'pubsub-guarantees/app';
import { freePort, postgresBinaries, until } from 'pubsub-guarantees-emulator';
import { startPushStack } from './push-stack.ts';
import { open } from './suite.ts';

/** The clock is frozen, so it moves only by `advance`. */
async function startService(t: TestContext, subscriber: string, { stores = '', pushBackoff = false } = {}) {
  const config = `${stores}
subscribers:
  billing: { topic: orders, ${subscriber} }
services:
  worker: { command: node worker.ts, subscribers: [billing] }
`;
  const stack = await startPushStack(config, await freePort(), pushBackoff);
  stack.become('service');
  const { clock, addresses } = stack.current();
  clock.freeze();
  const control = (path: string, body?: object, method = 'POST') =>
    fetch(`${addresses.control}/${path}`, { method, body: body && JSON.stringify(body) });
  await control('deployment/sweep:pause');
  const postgres = stores === '' ? undefined : new Pool({ connectionString: process.env['DATABASE_URL'] });
  const app = open(t, postgres && { postgres });
  t.after(async () => {
    await postgres?.end();
    await stack.close();
  });
  return {
    app,
    clock,
    control,
    postgres,
    endpoint: JSON.parse(process.env['PUBSUB_GUARANTEES']).service.url,
  };
}

/** Returns how long ten healthy messages wait on the stack's clock after ten others have failed. */
async function healthyWaitMs(t: TestContext, subscriber: string): Promise<number> {
  const { app, clock } = await startService(t, subscriber, { pushBackoff: true });
  const counts = { failing: 0, healthy: 0 };
  app.subscribe('billing', (message) => {
    const kind = message.json<'failing' | 'healthy'>();
    counts[kind] += 1;
    // Half of the failures are an outage of the handler's own client, which pull would count as attempts too.
    if (kind === 'failing')
      throw Object.assign(new Error('down'), counts.failing % 2 === 0 && { status: 503 });
  });
  const publishTen = (kind: string) =>
    Promise.all(Array.from({ length: 10 }, () => app.publish('orders', kind)));
  await publishTen('failing');
  await clock.advance(0);
  await publishTen('healthy');
  let waitMs = 0;
  for (await clock.advance(0); counts.healthy < 10 && waitMs < 5_000; waitMs += 1_000)
    await clock.advance(1_000);
  assert.ok(counts.failing >= 10);
  return waitMs;
}

test('with push backoff, ten failing messages do not delay the healthy ones of a subscriber with later', async (t) => {
  assert.equal(await healthyWaitMs(t, 'later: true'), 0);
});

test('with push backoff, ten failing messages delay the healthy ones of a subscriber without later', async (t) => {
  assert.equal(await healthyWaitMs(t, 'once: false'), 5_000);
});

for (const policy of ['later: true, once: true', 'debounce: { key: body:/id, wait: 1s, maxWait: 1m }']) {
  test(`with ${policy}, a failing message backs off through the queue and is reported after an hour`, async (t) => {
    const { app, clock } = await startService(t, policy);
    const timesMs: number[] = [];
    app.subscribe('billing', (_message, context) => {
      timesMs.push(context.now());
      throw new Error('The template is broken.');
    });
    await app.publish('orders', { id: 1 });
    await clock.advance(75 * 60_000);
    const pausesSeconds = timesMs.slice(1).map((timeMs, index) => (timeMs - timesMs[index]) / 1_000);
    assert.deepEqual(pausesSeconds, [10, 20, 40, 80, 160, 320, ...Array(6).fill(600)]);
    const failureLine = 'The delivery failed, and the message will be redelivered.';
    const stallLine = 'A message has been failing for an hour, and is still retried.';
    assert.deepEqual(app.problems, [...Array(11).fill(failureLine), stallLine, stallLine]);
  });
}

test("the local stack reports a rescheduled message's error until the message succeeds", async (t) => {
  const { app, clock, control } = await startService(t, 'later: true');
  let runs = 0;
  app.subscribe('billing', () => {
    if ((runs += 1) < 3) throw new Error(`declined ${runs}`);
  });
  const failingMessages = async () =>
    (await (await control('deployment/failures?name=billing', undefined, 'GET')).json()).messages;
  await app.publish('orders', 1);
  await clock.advance(15_000);
  await until(async () => (await failingMessages())[0]?.failures === 2);
  assert.deepEqual(
    (await failingMessages()).map(({ error }) => error),
    ['declined 2'],
  );
  await clock.advance(60_000);
  assert.deepEqual(await failingMessages(), []);
});

test("a handler's own pause replaces the backoff", async (t) => {
  const { app, clock } = await startService(t, 'later: true');
  const timesMs: number[] = [];
  app.subscribe(
    'billing',
    (_message, context) => timesMs.push(context.now()) === 1 && retry(new Error('busy'), '2h'),
  );
  await app.publish('orders', 1);
  await clock.advance(3 * 3_600_000);
  assert.deepEqual(timesMs, [timesMs[0], timesMs[0] + 2 * 3_600_000]);
});

test('a wake-up retries a stream without a sweep', async (t) => {
  const { app, clock } = await startService(t, 'inOrder: true');
  const runs: number[] = [];
  app.subscribe('billing', (message) => {
    if (runs.push(message.json()) === 1) throw new Error('fails once');
  });
  for (const sequence of [2, 1]) await app.publish('orders', sequence, { sequenceKey: 'k', sequence });
  await clock.advance(0);
  assert.deepEqual(runs, [1]);
  await clock.advance(60_000);
  assert.deepEqual(runs, [1, 1, 2]);
});

for (const stores of ['', 'stores: { postgres: {} }']) {
  const skip = stores !== '' && postgresBinaries().length === 0 && 'Postgres is not installed';
  test(`only the sweep publishes an outbox row whose first publish failed, in ${stores ? 'Postgres' : 'Firestore'}`, {
    skip,
  }, async (t) => {
    const { app, clock, control, postgres, endpoint } = await startService(t, 'later: true', { stores });
    const handled: string[] = [];
    app.subscribe('billing', (message) => handled.push(message.json()));
    const action = { type: 'fail', code: 'PERMISSION_DENIED' };
    assert.ok((await control('faults', { rules: [{ service: 'pubsub', method: 'Publish', action }] })).ok);
    await app.transaction((transaction) => app.publish('orders', 'committed', { transaction }));
    await control('faults', undefined, 'DELETE');
    await clock.advance(3_600_000);
    assert.deepEqual(handled, []);
    // Postgres keeps the real time, so the row's wait ends here instead.
    await postgres?.query('update outbox.outbox_row set due_ms = created_ms, until_ms = 0, next_try_ms = 0');
    assert.equal((await fetch(`${endpoint}?sweep`, { method: 'POST' })).status, 204);
    await until(() => handled.length > 0);
    assert.deepEqual(handled, ['committed']);
  });
}

test('a sweep that fails returns 503, which raises the alert', async (t) => {
  const { app, control, endpoint } = await startService(t, 'later: true');
  app.subscribe('billing', () => {});
  const action = { type: 'fail', code: 'PERMISSION_DENIED' };
  await control('faults', { rules: [{ service: 'firestore', method: 'RunQuery', action }] });
  assert.equal((await fetch(`${endpoint}?sweep`, { method: 'POST' })).status, 503);
  assert.ok(
    app.problems.includes('The schedule sweep failed. The next sweep retries.'),
    String(app.problems),
  );
});
