/** Follows the steps in docs/deploy/changes.md that move a `dedup` function to another store, under `dev`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import { clientOf, outputReader, project, save } from '../../../emulator/src/commands/dev/fixture.ts';
import { blocksRunBy } from '../../../examples/src/code-blocks.ts';
import { needsRedis } from '../support/redis-server.ts';

const { stores, functions } = parse(blocksRunBy('docs/deploy/changes.md', import.meta.url)[0]!);

for (const [title, dedupId, lateCopies] of [
  ["drops a late copy that has the publisher's ID", undefined, []],
  ['drops a late copy that has a selected ID', ['orderingKey', 'attribute:tenant', 'body:/id'], []],
  ['forwards a late copy if a list includes dedupId', ['attribute:tenant', 'attribute:dedupId'], ['d']],
] as const) {
  const keys = dedupId && { select: { dedupId } };
  test(`a move to Redis ${title}`, needsRedis, async (t) => {
    const chained = { ...functions['orders-once'], ...keys };
    const direct = { ...chained, to: 'orders-unique' };
    const added = { 'orders-redis': { ...functions['orders-redis'], ...keys } };
    // `dev` cannot add a store while it runs, so every file declares it.
    const fileOf = (running: object): string =>
      JSON.stringify({ stores, functions: running, subscriptions: { invoices: { topic: 'orders-unique' } } });
    const shop = project(t, fileOf({ 'orders-once': direct }));
    const run = shop.dev();
    const client = clientOf(await shop.ready(run));
    const next = outputReader(run);
    const deploy = async (running: object): Promise<void> => {
      save(shop.path('pubsub-guarantees.yaml'), fileOf(running));
      await next(/Reloaded/);
    };
    /** Publishes the orders, and returns those that reach the subscription. */
    const send = async (topic: string, ...ids: readonly string[]): Promise<readonly string[]> => {
      const messages = ids.map((id) => ({
        data: btoa(JSON.stringify({ id })),
        attributes: { dedupId: id, tenant: 'eu' },
        orderingKey: 'customer-7',
      }));
      await client.request(`v1/projects/demo-project/topics/${topic}:publish`, { messages });
      await client.request('clock/run-until-idle', { limit: '1s' });
      return (await client.pull('invoices')).map((data) => JSON.parse(data).id);
    };
    try {
      assert.deepEqual(await send('orders', 'a'), ['a']);
      await deploy({ 'orders-once': direct, ...added });
      assert.deepEqual(await send('orders', 'a', 'b'), ['b']);
      await deploy({ 'orders-once': chained, ...added });
      assert.deepEqual(await send('orders', 'a', 'b', 'c'), ['c']);
      assert.deepEqual(await send('orders-v2', 'a'), ['a'], 'a publisher that moves early repeats a message');

      await client.request('clock/advance', { by: '1d' });
      assert.deepEqual(await send('orders', 'd'), ['d']);
      await client.request('clock/advance', { by: '7d' });
      assert.deepEqual(await send('orders-v2', 'd'), lateCopies);
      assert.deepEqual(await send('orders-v2', 'e'), ['e']);
      assert.doesNotMatch(run.out(), /deploy would reject/);

      await deploy(added);
      assert.deepEqual(await send('orders-v2', 'd', 'e', 'f'), ['f']);
    } finally {
      // A killed `dev` would leave its Redis running.
      run.process.kill('SIGTERM');
      await run.ended;
    }
  });
}
