import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ConfigError, storeUnavailable } from '../../core/errors.ts';
import { encodeMessage } from '../../core/stored-message.ts';
import { erasureWorld } from '../../fixtures/erasure-world.ts';
import { sweepPlans } from '../actions/plan-engine.ts';
import { notReadableError } from '../core/deployment.ts';
import { lazyDatabase } from '../database.ts';
import { asMessage } from './place.ts';

const BODY = JSON.stringify({ customer: 17 });
const ERASE = 'erase --where body:/customer=17 --yes --reason request';

/** The command's Desk has a Postgres outbox with the customer's rows. */
function worldWithRows(count: number) {
  const world = erasureWorld();
  const message = encodeMessage(asMessage(Buffer.from(BODY)));
  const rows = new Map(
    Array.from({ length: count }, (_, id) => [`${id}`, { id: `${id}`, topic: 'orders', message }]),
  );
  const outbox = {
    listRows: async () => ({ items: [...rows.values()] }),
    findRow: async (id) => rows.get(id),
    eraseRow: async (id) => void rows.delete(id),
  };
  world.desk.postgresOutbox = async () => outbox;
  return { world, rows, outbox };
}

for (const [lack, postgresOutbox] of [
  ['knows of no Postgres', undefined],
  ['has no URL', lazyDatabase({ OUTBOX_SCHEMA: 'outbox' }).postgresOutbox],
  ['cannot connect', async () => ({ findRow: () => Promise.reject(storeUnavailable('connect ENOENT')) })],
] as const)
  test(`the command erases every Postgres row, although a worker that ${lack} takes over its plan`, async () => {
    const { world, rows } = worldWithRows(50);
    const { clock, desk } = world;
    await world.publish('shop', BODY, { delay: '1d' });
    const { commit } = desk.records;
    let sweep: ReturnType<typeof sweepPlans> | undefined;
    // The sweep starts when the command first releases its lease.
    desk.records.commit = async (writes) => {
      const isCommitted = await commit(writes);
      if (!sweep && writes.some(({ value }) => value?.counts?.done > 0 && value.lease === undefined)) {
        const limits = { deadline: clock.monotonic() + 45_000, signal: new AbortController().signal };
        sweep = sweepPlans({ ...desk, postgresOutbox }, limits);
        await sweep;
      }
      return isCommitted;
    };
    const { exitCode, printed } = await world.command(ERASE);
    assert.partialDeepStrictEqual(await sweep, { due: 1, done: 1 });
    assert.match(printed, /Plan \w+: (\d+) done \(outbox-row: \1\)/, 'a second plan must erase the rest');
    assert.deepEqual([exitCode, rows.size, world.tasks()], [0, 0, []]);
  });

test('the command fails if Postgres denies the change of a row', { timeout: 20_000 }, async () => {
  const { world, outbox } = worldWithRows(1);
  const cause = { code: '42501' };
  const denial = new ConfigError('STORE_DENIED', 'permission denied', {
    cause: Object.assign(new Error(), cause),
  });
  let calls = 0;
  outbox.eraseRow = () =>
    (calls += 1) > 5 ? Promise.reject(notReadableError('retried')) : Promise.reject(denial);
  const { exitCode, printed } = await world.command(ERASE);
  assert.deepEqual([exitCode, calls], [1, 1]);
  assert.match(printed, /failed.*permission denied/);
});

test('the command says so if it cannot check for a backlog', async () => {
  const world = erasureWorld();
  world.desk.cloud.series = () => Promise.reject(notReadableError('No permission to read the metrics.'));
  const { exitCode, printed } = await world.command(ERASE);
  assert.equal(exitCode, 0);
  assert.match(printed, /could not check for a backlog.*No permission to read the metrics/);
});

test("the command names a backlog that waits for the user's own program", async () => {
  const world = erasureWorld();
  const { cloud, clock } = world.desk;
  const { read } = cloud;
  const subscriptions = ['invoices', 'audit'].map((id) => `projects/p/subscriptions/${id}`);
  cloud.read = async (kind, name) =>
    kind === 'subscriptions' && name.endsWith('/out') ? { subscriptions } : read(kind, name);
  cloud.series = async (_series, name) => [[clock.now(), name.endsWith('/invoices') ? 3_600 : 0]];
  const { exitCode, printed } = await world.command(ERASE);
  assert.equal(exitCode, 0);
  assert.match(printed, /wait for your own programs in invoices, and may/);
});
