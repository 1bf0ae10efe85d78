/** Outbox rows and streams written by release 65754f7. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { outgoing, silent } from 'pubsub-guarantees';
import { outbox, relay, type SlotOptions } from 'pubsub-guarantees/outbox';
import { firestoreOutbox } from 'pubsub-guarantees/outbox/firestore';
import { LARGE, MINUTE, TOPIC } from './format-1-scenario.ts';
import { publishedData, upgradedState } from './format-1-state.ts';

async function open(t: TestContext) {
  const { firestore, clock, payloads, publisher, context } = await upgradedState(t);
  const store = firestoreOutbox(firestore, { clock });
  const messages = relay(store, publisher, { clock, payloads, log: silent });
  const box = outbox(store, { clock, relay: messages });
  return {
    messages,
    publisher,
    add: async (slot: SlotOptions, data: string) => {
      const added = await firestore.runTransaction(async (transaction) =>
        (await box.reserve(transaction, slot)).add(outgoing(TOPIC, { data })),
      );
      await added.afterCommit();
      return added;
    },
    /**
     * Advances the clock until the recorded leases and backoffs have ended. Then runs one sweep and returns the data
     * that it published.
     */
    sweep: async (): Promise<string[]> => {
      const before = publisher.published.length;
      clock.set(clock.now() + 2 * MINUTE);
      await messages.sweep(context());
      return publishedData(publisher).slice(before);
    },
  };
}

test('the relay publishes each pending format 1 row once, in the order of its stream', async (t) => {
  const { sweep, publisher } = await open(t);
  const published = await sweep();
  const expected = [
    ['pending 2', LARGE],
    ['retrying 1', 'retrying 2'],
    ['crashed 1', 'crashed 2'],
    ['unordered pending'],
    ['unordered crashed'],
    ['inbox-unpublished 1', 'inbox-unpublished 2', 'inbox-unpublished 3'],
    ['inbox-partial 2', 'inbox-partial 3'],
  ];
  assert.deepEqual(published.toSorted(), expected.flat().toSorted());
  for (const group of expected) {
    assert.deepEqual(
      published.filter((data) => group.includes(data)),
      group,
    );
  }
  assert.deepEqual(new Set(publisher.published.map(({ topic }) => topic)), new Set([TOPIC]));
  assert.deepEqual(await sweep(), []);
});

test('a new row is published after the format 1 rows with the same key', async (t) => {
  const { add, publisher } = await open(t);
  await add({ sequenceKey: 'sent' }, 'sent 3');
  await add({ sequenceKey: 'pending' }, 'pending 4');
  assert.deepEqual(publishedData(publisher), ['sent 3', 'pending 2', LARGE, 'pending 4']);
  assert.deepEqual(
    publisher.published.map(({ attributes }) => attributes['sequence']),
    ['3', '2', '3', '4'],
  );
});

test('sent format 1 outbox rows still detect a repeated ID and can be republished to fill a gap', async (t) => {
  const { add, messages, publisher } = await open(t);
  assert.equal((await add({ sequenceKey: 'sent', id: 'call-1' }, 'again')).isRepeat, true);
  assert.equal((await add({ id: 'sent' }, 'again')).isRepeat, true);
  assert.deepEqual(await messages.repair.republish('sent', { from: 1, to: 2 }), [1, 2]);
  assert.deepEqual(publishedData(publisher), ['sent 1', 'sent 2']);
});

test('an operator can resume a halted format 1 stream and reopen a failed row', async (t) => {
  const { messages, sweep } = await open(t);
  await sweep();
  const { streams, rows } = await messages.listFailures();
  assert.deepEqual(
    streams.map(({ ref, blocked }) => [ref.key, blocked.code]),
    [['halted', 'TOPIC_NOT_FOUND']],
  );
  assert.deepEqual(
    rows.map(({ code }) => code),
    ['TOPIC_NOT_FOUND'],
  );
  assert.equal(await messages.resume('halted'), true);
  assert.deepEqual(await sweep(), ['halted 1', 'halted 2']);
  assert.equal(await messages.reopen(rows[0]?.id ?? ''), true);
  assert.deepEqual(await sweep(), ['unordered failed']);
});
