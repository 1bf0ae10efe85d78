import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../../core/clock.ts';
import { deskWorld, EDITOR } from '../../fixtures/desk-world.ts';
import { notReadableError } from '../core/deployment.ts';
import { perform } from '../perform.ts';

type Readers = Record<string, { backlog: number; oldest: number }>;

const HEALTHY = { backlog: 2.4, oldest: 600 };
const STOPPED = { backlog: 503, oldest: 3 * 3_600 };
const RUNBOOK = /backlog\.md#your-own-subscriber/;

const readersOf = (count: number, metrics: object): Readers =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`reader-${index}`, metrics]));

/** The function `shop` has forwarded `order-17` to the topic `out`. `beforeCall` precedes each call about that topic. */
async function setUp(readers: Readers, beforeCall = async (_api: string, _clock): Promise<unknown> => 0) {
  const world = deskWorld();
  const { clock } = world;
  await world.publish('shop', 'paid', { dedupId: 'order-17' });
  const metricReads: string[] = [];
  const cloud = {
    ...world.desk.cloud,
    async read(kind, name) {
      if (kind !== 'subscriptions' || !name.endsWith('/out')) throw notReadableError('denied');
      await beforeCall('pubsub', clock);
      return { subscriptions: Object.keys(readers).map((id) => `projects/p/subscriptions/${id}`) };
    },
    async series(series, name) {
      const metrics = readers[name.split('/').at(-1)];
      if (metrics === undefined) return [[clock.now(), 0]];
      metricReads.push(name);
      await beforeCall('monitoring', clock);
      return [[clock.now(), metrics[series] ?? 0]];
    },
  };
  async function show(action: string, input = {}) {
    const startMs = clock.now();
    const performed = await clock.until(perform({ ...world.desk, cloud }, EDITOR, action, input));
    const rows = performed.view.find(({ layout }) => layout === 'topology')?.rows ?? [];
    const flow = rows
      .filter(([from]) => from === 'out')
      .map((row) => row.flatMap((cell) => cell?.text ?? cell ?? []).join(' | '));
    return { ...performed, flow, text: JSON.stringify(performed.view), elapsedMs: clock.now() - startMs };
  }
  return { ...world, show, metricReads };
}

test("the flow ends at the output topic's subscriptions, and shows the backlog of one that lags", async () => {
  const { flow, text, result } = await (await setUp({ audit: HEALTHY, invoices: STOPPED })).show('overview');
  assert.deepEqual(flow, [
    'out | invoices | subscription | 503 unacknowledged, oldest 3 hours',
    'out | audit | subscription',
  ]);
  assert.match(text, /waited over ten minutes in the subscription invoices\./);
  assert.match(text, RUNBOOK);
  assert.deepEqual(result.outputBacklogs, [
    { subscription: 'invoices', topic: 'out', backlog: 503, oldestSeconds: 10_800 },
  ]);
});

test("a lagging subscription changes neither the overview's problems nor its exit code", async () => {
  const healthy = await (await setUp({ invoices: HEALTHY })).show('overview');
  const stopped = await (await setUp({ invoices: STOPPED })).show('overview');
  assert.deepEqual([stopped.view[0], stopped.exitCode], [healthy.view[0], healthy.exitCode]);
});

test('50 healthy readers take five rows of the flow and one metric read each', async () => {
  const { show, metricReads } = await setUp(readersOf(50, HEALTHY));
  const { flow, text, result } = await show('overview');
  assert.deepEqual(flow.slice(3), ['out | reader-3 | subscription', 'out | 46 more | of this topic']);
  assert.doesNotMatch(text, /waited|unacknowledged/);
  assert.deepEqual([metricReads.length, result.outputSubscriptions.length], [50, 50]);
});

test('a folded table after the flow lists 50 stopped readers', async () => {
  const { flow, view } = await (await setUp(readersOf(50, STOPPED))).show('overview');
  assert.deepEqual(flow.slice(4), ['out | 46 more | of this topic | 46 with old messages']);
  assert.match(view[1].text, /in the subscriptions reader-0, reader-1, reader-2 and 47 more\./);
  const [, table] = view.filter(({ kind }) => kind === 'table');
  assert.deepEqual([table.isFolded, table.rows.length], [true, 50]);
});

test("the flow omits the subscriptions of a killed tail and of the deployment's own consumers", async () => {
  const { show } = await setUp({ [`tail-${crypto.randomUUID()}`]: STOPPED, plain: STOPPED });
  assert.deepEqual((await show('overview')).flow, []);
});

test('Look up names a subscription in which a forwarded message may wait', async () => {
  const { show } = await setUp({ audit: HEALTHY, invoices: STOPPED });
  const { text, result, view } = await show('lookup', { q: 'order-17' });
  assert.equal(view[0].text, result.verdict, 'The verdict must not be green.');
  assert.match(text, /"invoices","out","503 unacknowledged, oldest 3 hours"/);
  assert.doesNotMatch(text, /audit/);
});

test('Look up states that it cannot see the last hop, and names no healthy reader', async () => {
  const { text, result } = await (await setUp({ invoices: HEALTHY })).show('lookup', { q: 'order-17' });
  assert.match(result.limits.Forwarded, /cannot tell whether your own subscriber of out has handled/);
  assert.match(text, RUNBOOK);
  assert.doesNotMatch(text, /invoices/);
});

test('Look up names the lagging subscriptions of a function that keeps no record of the message', async () => {
  const { show } = await setUp({ invoices: STOPPED });
  const lookUpAt = async (consumer: string) => (await show('lookup', { q: 'order-18', consumer })).text;
  assert.match(await lookUpAt('plain'), /no record of this message.*subscription invoices/);
  assert.doesNotMatch(await lookUpAt('shop'), /invoices/);
});

const FAULTS = {
  denied: async () => Promise.reject(notReadableError('denied')),
  silent: (clock) => sleep(clock, 10_000).then(() => Promise.reject(new Error('timed out'))),
};

for (const [state, fail] of Object.entries(FAULTS)) {
  const failing = (failedApi: string) => async (api: string, clock) => api === failedApi && fail(clock);

  test(`the overview has the same problems and exit code if a subscription's metric is ${state}`, async () => {
    const expected = await (await setUp({ invoices: HEALTHY })).show('overview');
    const { view, exitCode, flow, text } = await (
      await setUp({ invoices: STOPPED }, failing('monitoring'))
    ).show('overview');
    assert.deepEqual([view[0], exitCode, flow], [expected.view[0], expected.exitCode, expected.flow]);
    assert.match(text, /"No recent backlog metric","invoices"/);
  });

  test(`the overview draws its flow without subscriptions if their list is ${state}`, async () => {
    const { flow, text } = await (await setUp({ invoices: STOPPED }, failing('pubsub'))).show('overview');
    assert.deepEqual(flow, []);
    assert.match(text, /Message flow/);
  });

  for (const api of ['pubsub', 'monitoring'])
    test(`Look up returns its verdict within five seconds if the ${api} API is ${state}`, async () => {
      const { show } = await setUp({ invoices: STOPPED }, failing(api));
      const { result, exitCode, elapsedMs } = await show('lookup', { q: 'order-17' });
      assert.match(result.verdict, /^Done at shop/);
      assert.equal(exitCode, 0);
      assert.ok(elapsedMs <= 5_000, `${elapsedMs} ms`);
    });
}
