/** Tests the held messages that are stored in their stream's document. See rules I1 to I6 in tests/RULES.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deadLetter } from '#shared/core/outcome.ts';
import { deadLettering } from '#shared/dead-letter/index.ts';
import { heldAs, holdUnchecked, patchOf } from '#shared/fixtures/stream-samples.ts';
import { memoryPublisher } from '#shared/testing/memory-publisher.ts';
import { range } from './backlog.ts';
import { bench, kindOf, REF, type Sent } from './bench.ts';
import type { Store } from './faulty-store.ts';

const MINUTE_MS = 60_000;

/** Creates a stream that waits for message 1 and holds `numbers`. */
async function holding(numbers: readonly number[], options: Parameters<typeof bench>[0] = {}, sent?: Sent) {
  const made = bench(options);
  const { deliver } = made.worker();
  for (const number of numbers) assert.equal(kindOf(await deliver(number, sent)), 'ack held');
  const inline = (key?: string): number[] => made.state(key).inline?.map(({ number }) => number) ?? [];
  const documents = async (): Promise<number[]> =>
    (await made.store.held(REF, 0, 1_000, 'documents')).map(({ number }) => number);
  return { ...made, deliver, inline, documents };
}

const ranAs = (numbers: readonly number[]): string[] => numbers.map((number) => `${number}:a`);

test('I1: small early messages get no document, and another process runs them without a query', async () => {
  const { worker, runs, state, inline, documents } = await holding([3, 2, 5]);
  assert.deepEqual([inline(), await documents()], [[3, 2, 5], []]);
  const wrap = (store: Store): Store => ({ ...store, held: () => assert.fail('a query was sent') });
  assert.equal(kindOf(await worker({ wrap }).deliver(1)), 'ack handled');
  assert.deepEqual([runs, inline(), state().held], [ranAs([1, 2, 3]), [5], 1]);
});

test('I1: a copy of an inline message is acknowledged, and other content is a conflict', async () => {
  const { worker, heldNumbers } = await holding([2]);
  const outcomes = [await worker().deliver(2), await worker().deliver(2, { content: 'b' })];
  assert.deepEqual(
    [outcomes.map(kindOf), heldNumbers()],
    [['ack held', 'deadLetter SEQUENCE_CONFLICT'], [2]],
  );
});

test('I1: a store that does not declare inline messages gets every held message in create', async () => {
  const { state, documents } = await holding([2, 3], { holdsInline: false });
  assert.deepEqual(['inline' in state(), await documents()], [false, [2, 3]]);
});

test('I2: a message of 10 KB gets its own document', async () => {
  const { inline, documents } = await holding([2], {}, { content: 'x'.repeat(10_000) });
  assert.deepEqual([inline(), await documents()], [[], [2]]);
});

test('I2: messages that outgrow the document all move out, and a drained stream holds inline again', async () => {
  const { clock, deliver, runs, inline, documents } = await holding(range(2, 200));
  assert.deepEqual([inline(), await documents()], [[], range(2, 200)]);
  await clock.until(deliver(1));
  await deliver(202);
  assert.deepEqual([runs, inline(), await documents()], [ranAs(range(1, 200)), [202], []]);
});

test('I3: a stream that has waited for an hour keeps its messages inline', async () => {
  const { clock, worker, deliver, inline, documents } = await holding([2]);
  await clock.advance(60 * MINUTE_MS);
  await worker().sweep();
  await deliver(3);
  assert.deepEqual([inline(), await documents()], [[2, 3], []]);
});

test('I3: a blocked stream keeps its messages inline, and runs them after a resume', async () => {
  const { worker, runs, inline, documents } = await holding([2]);
  await worker({ handler: async () => deadLetter(new Error('poison')) }).deliver(1);
  assert.deepEqual([inline(), await documents()], [[2, 1], []]);
  const { streams, sweep } = worker();
  await streams.resume(REF);
  await sweep();
  assert.deepEqual([runs.slice(-2), inline()], [ranAs([1, 2]), []]);
});

for (const trigger of ['sweep', 'delivery'] as const) {
  test(`I4: a ${trigger} removes an unchecked copy of an inline message, and the first content runs`, async () => {
    const { worker, store, runs, state, heldNumbers } = await holding([2, 4, 6]);
    await holdUnchecked(store, REF, [heldAs(4), heldAs(6), heldAs(9)]);
    await (trigger === 'sweep' ? worker().sweep() : worker().deliver(3));
    const expected = trigger === 'sweep' ? [2, 4, 6, 9] : [2, 3, 4, 6, 9];
    assert.deepEqual([heldNumbers(), state().held], [expected, expected.length]);
    for (const number of [1, 3, 5]) await worker().deliver(number);
    assert.deepEqual([runs, heldNumbers()], [ranAs(range(1, 6)), [9]]);
  });
}

test('I5: inspect shows inline messages, and skip stops before them', async () => {
  const { worker, runs } = await holding([5, 3]);
  const { streams, sweep } = worker();
  const details = await streams.inspect(REF);
  assert.deepEqual([details?.held, details?.counted, details?.gap], [2, undefined, { from: 1, to: 2 }]);
  await assert.rejects(streams.skip(REF, 4), { code: 'NUMBER_HELD' });
  await streams.skip(REF, 2);
  await sweep();
  assert.deepEqual(runs, ranAs([3]));
});

test('I5: a new numeric start dead-letters and removes the inline messages below it', async () => {
  const publisher = memoryPublisher();
  const options = { deadLetters: deadLettering(publisher, 'dead'), gap: { timeout: '10s' } } as const;
  const { clock, worker, state, inline } = await holding([2, 3, 9], options);
  await clock.advance(MINUTE_MS);
  await clock.until(worker({ options: { start: 5 } }).sweep());
  assert.deepEqual([publisher.published.length, inline(), state().held], [2, [9], 1]);
});

test('I6: a move onto a document that the stream does not count is UNREADABLE_STATE', async () => {
  const { clock, worker, store, state, inline } = await holding([2]);
  const { version } = await store.read(REF);
  await store.commit(REF, { version, state: state() }, { patch: patchOf({}), create: [heldAs(2)] });
  const outcome = await clock.until(worker().deliver(3, { content: 'x'.repeat(10_000) }));
  assert.deepEqual([kindOf(outcome), inline()], ['retry UNREADABLE_STATE', [2]]);
});
