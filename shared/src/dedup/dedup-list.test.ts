import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ack } from '../core/outcome.ts';
import { aContext, aMessage } from '../fixtures/deliveries.ts';
import { virtualClock } from '../testing/virtual-clock.ts';
import { dedupList } from './dedup-list.ts';
import { memoryClaims } from './memory.ts';

test('a list runs only while the store offers lists, which depends on its Redis connection', async () => {
  const clock = virtualClock();
  const { lists, ...singleClaims } = memoryClaims({ clock });
  const store = { ...singleClaims, lists: undefined };
  const handler = dedupList(store, { clock }, async (list) => list.map(() => ack()));
  const run = (...ids) =>
    handler(ids.map((id) => ({ message: aMessage(id), context: aContext(clock), within: (work) => work() })));
  assert.deepEqual(await run('1', '2'), []);
  store.lists = lists;
  assert.deepEqual(await run('1', '2'), [ack(), ack()]);
  store.lists = undefined;
  assert.deepEqual(await run('3', '4'), []);
});

test('no list runs if messages may run without the store, because a rerun could repeat a part of it', async () => {
  const clock = virtualClock();
  const options = { clock, onStoreUnavailable: 'process' };
  const handler = dedupList(memoryClaims({ clock }), options, async (list) => list.map(() => ack()));
  const listed = (id) => ({ message: aMessage(id), context: aContext(clock), within: (work) => work() });
  assert.deepEqual(await handler(['1', '2'].map(listed)), []);
});
