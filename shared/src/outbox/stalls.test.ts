/** Tests outbox rows that cannot be read in one page or cannot be published. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../core/clock.ts';
import { storeUnavailable } from '../core/errors.ts';
import { memoryLog } from '../fixtures/deliveries.ts';
import { memoryPublisher } from '../testing/memory-publisher.ts';
import { memoryOutbox } from './memory/index.ts';
import { outbox } from './outbox.ts';
import { relay } from './relay.ts';

const message = (bytes: number) => ({ topic: 'orders', data: Buffer.alloc(bytes), attributes: {} });

test('after a read of large rows times out, the relay and gap repair read fewer rows at a time', async (t) => {
  const memory = memoryOutbox();
  const large = Array.from({ length: 7 }, () => message(1_000_000));
  await memory.transact((tx) => outbox(memory).send(tx, large, { sequenceKey: 'k' }));
  // Like Firestore, this store ignores the requested byte limit. It times out if a read returns more than three rows.
  const store: typeof memory = {
    ...memory,
    async after(...asked) {
      const rows = await memory.after(...asked);
      if (rows.length > 3) throw storeUnavailable('The read timed out.');
      return rows;
    },
  };
  const log = memoryLog();
  const start = () => relay(store, memoryPublisher(), { log });
  assert.equal((await start().sweep({ signal: t.signal })).done, 0);
  assert.equal(log.lines[0]?.fields['event'], 'outbox_relay_failed');
  assert.equal((await start().sweep({ signal: t.signal })).done, 7);
  assert.equal((await start().repair.republish('k', { from: 1, to: 7 })).length, 7);
});

for (const [kind, slot] of [
  ['an unordered', {}],
  ['an ordered', { sequenceKey: 'k' }],
] as const) {
  test(`the relay logs outbox_stalled once ${kind} row has failed to publish five times`, async (t) => {
    let nowMs = 1;
    const clock = { ...systemClock(), now: () => nowMs };
    const [store, log] = [memoryOutbox({ clock }), memoryLog()];
    await store.transact((tx) => outbox(store).send(tx, message(1), slot));
    const messages = relay(store, { publish: () => Promise.reject(new Error('no topic')) }, { clock, log });
    for (let pass = 0; pass < 6; pass += 1, nowMs += 120_000) await messages.sweep({ signal: t.signal });
    assert.deepEqual(
      log.lines.map(({ fields }) => fields['event']),
      [undefined, undefined, undefined, undefined, 'outbox_stalled', 'outbox_stalled'],
    );
  });
}
