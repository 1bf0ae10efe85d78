/** Tests `tailRow` on a virtual clock: which rows it publishes, and how often. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../core/clock.ts';
import { TransientError } from '../core/errors.ts';
import { silent } from '../core/log.ts';
import type { OutgoingMessage } from '../core/message.ts';
import { virtualClock } from '../testing/virtual-clock.ts';
import { memoryOutbox } from './memory/index.ts';
import { outbox, type SlotOptions } from './outbox.ts';
import { relay, type RelayOptions } from './relay.ts';

const textOf = ({ data }: OutgoingMessage): string => Buffer.from(data).toString();

function setUp(options: RelayOptions = {}) {
  const clock = virtualClock();
  const store = memoryOutbox({ clock });
  const published: string[] = [];
  const state = { publishMs: 0, isDown: false };
  const publisher = {
    async publish(outgoing: OutgoingMessage) {
      await sleep(clock, state.publishMs);
      if (state.isDown) throw new TransientError('PUBSUB_UNAVAILABLE', 'down');
      return String(published.push(textOf(outgoing)));
    },
  };
  const relayOf = () => relay(store, publisher, { clock, log: silent, ...options });
  /**
   * Commits one outbox row for each of `texts`. If `relays` is true, the outbox has a relay, so `afterCommit` publishes
   * the rows.
   */
  const commit = async (texts: readonly string[], slot: SlotOptions = {}, relays = true) => {
    const before = new Set(store.rows().map(({ row }) => row.id));
    const box = outbox(store, { clock, ...(relays && { relay: relayOf() }) });
    const added = await store.transact(async (transaction) =>
      (await box.reserve(transaction, slot)).add(
        ...texts.map((text) => ({ topic: 't', data: Buffer.from(text), attributes: {} })),
      ),
    );
    const ids = store
      .rows()
      .map(({ row }) => row.id)
      .filter((id) => !before.has(id));
    return { added, ids };
  };
  return { clock, store, published, state, relayOf, commit };
}

test("tailRow publishes a crashed writer's row after the grace period, before its lease ends", async () => {
  const { clock, published, relayOf, commit } = setUp();
  const { ids } = await commit(['a']);
  const began = clock.now();
  assert.equal(await clock.until(relayOf().tailRow(ids[0] ?? '')), 'sent');
  assert.deepEqual([published, clock.now() - began], [['a'], 500]);
});

test('tailRow does not publish a row that its writer is still publishing, so the row is sent once', async () => {
  const { clock, published, state, relayOf, commit } = setUp();
  state.publishMs = 200;
  const { added, ids } = await commit(['a']);
  const outcomes = Promise.all([added.afterCommit(), relayOf().tailRow(ids[0] ?? '')]);
  assert.deepEqual(await clock.until(outcomes), [undefined, 'left']);
  assert.deepEqual(published, ['a']);
});

test("tailRow publishes a row without the grace period if the row's writer has no relay", async () => {
  const { clock, published, relayOf, commit } = setUp();
  const { ids } = await commit(['a'], {}, false);
  const began = clock.now();
  assert.equal(await clock.until(relayOf().tailRow(ids[0] ?? '')), 'sent');
  assert.deepEqual([published, clock.now() - began], [['a'], 0]);
});

test('duplicate and concurrent tailRow calls publish a row only once', async () => {
  const { clock, published, state, relayOf, commit } = setUp();
  state.publishMs = 300;
  const { ids } = await commit(['a']);
  const [id = ''] = ids;
  const [one, other] = [relayOf(), relayOf()];
  const outcomes = await clock.until(Promise.all([one.tailRow(id), one.tailRow(id), other.tailRow(id)]));
  assert.deepEqual(outcomes.toSorted(), ['left', 'left', 'sent']);
  assert.equal(await clock.until(other.tailRow(id)), 'left');
  assert.deepEqual(published, ['a']);
});

test("tailRow publishes a stream's rows in sequence order, even if it is called in reverse order", async () => {
  const { clock, published, relayOf, commit } = setUp();
  const { ids } = await commit(['a', 'b', 'c'], { sequenceKey: 'k' });
  const relayed = relayOf();
  const outcomes = await clock.until(Promise.all(ids.toReversed().map((id) => relayed.tailRow(id))));
  assert.deepEqual([published, new Set(outcomes)], [['a', 'b', 'c'], new Set(['sent'])]);
  assert.equal(await clock.until(relayed.tailRow(ids[2] ?? '')), 'left');
  assert.deepEqual(published, ['a', 'b', 'c']);
});

test('tailRow skips an ordered row that its writer publishes within the grace period', async () => {
  const { clock, published, store, relayOf, commit } = setUp();
  const { added, ids } = await commit(['a'], { sequenceKey: 'k' });
  const outcomes = Promise.all([added.afterCommit(), relayOf().tailRow(ids[0] ?? '')]);
  assert.deepEqual(await clock.until(outcomes), [undefined, 'left']);
  assert.deepEqual([published, store.rows()[0]?.state], [['a'], 'sent']);
});

test('tailRow returns "failed" if the publish fails, and a later sweep publishes the row', async () => {
  const { clock, published, state, relayOf, commit } = setUp();
  state.isDown = true;
  const loose = await commit(['a']);
  const ordered = await commit(['b'], { sequenceKey: 'k' });
  const relayed = relayOf();
  for (const { ids } of [loose, ordered]) {
    assert.equal(await clock.until(relayed.tailRow(ids[0] ?? '')), 'failed');
  }
  state.isDown = false;
  const again = await clock.until(relayed.tailRow(loose.ids[0] ?? ''));
  assert.equal(again, 'left', 'it backs off');
  await clock.advance(1_000);
  await clock.until(relayed.sweep({ signal: new AbortController().signal }));
  assert.deepEqual(published.toSorted(), ['a', 'b']);
});

test('tailRow publishes nothing for a row that does not exist, and rejects an empty ID', async () => {
  const { clock, published, relayOf } = setUp();
  assert.equal(await clock.until(relayOf().tailRow('no such row')), 'left');
  await assert.rejects(relayOf().tailRow(''), {
    name: 'ConfigError',
    message: /^id is ""\. Expected: a non-empty string/,
  });
  assert.deepEqual(published, []);
});

test('with a grace of 0ms, tailRow publishes at once and afterCommit does not publish again', async () => {
  const { clock, published, relayOf, commit } = setUp({ grace: '0ms' });
  const { added, ids } = await commit(['a']);
  assert.equal(await clock.until(relayOf().tailRow(ids[0] ?? '')), 'sent');
  await clock.until(added.afterCommit());
  assert.deepEqual(published, ['a']);
});
