import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../../core/clock.ts';
import { storeUnavailable } from '../../core/errors.ts';
import { virtualClock } from '../../testing/virtual-clock.ts';
import { memoryStreams } from '../memory.ts';
import type { StreamAdmin } from '../stream/stream-store.ts';
import { forEachWithConcurrency } from '../../async/pool.ts';
import { CONSUMER, made } from '../../fixtures/stream-samples.ts';
import { createResumableIterator } from './sweep-pages.ts';

async function dueStreams(count: number) {
  const clock = virtualClock();
  const store = memoryStreams({ clock });
  for (let index = 0; index < count; index += 1)
    await made(store, { readyAt: 1_000 + index }, [], `k${String(index).padStart(3, '0')}`);
  return { clock, store };
}

/** Runs one sweep pass over at most `most` streams, and returns their keys. */
async function pass(go: ReturnType<typeof createResumableIterator>, most = Infinity): Promise<string[]> {
  const found: string[] = [];
  for await (const { ref } of go(CONSUMER, () => found.length >= most)) found.push(ref.key);
  return found;
}

test('a sweep pass yields every due stream exactly once across pages', async () => {
  const { store } = await dueStreams(250);
  const found = await pass(createResumableIterator(store, { state: 'due' }));
  assert.deepEqual([found.length, new Set(found).size, found[0], found.at(-1)], [250, 250, 'k000', 'k249']);
});

test('each sweep pass resumes where the previous pass stopped, so no due stream starves', async () => {
  const { store } = await dueStreams(250);
  const go = createResumableIterator(store, { state: 'due' });
  const found: string[] = [];
  // 40 does not divide the page size, so passes end in the middle of a page.
  for (let round = 0; round < 7; round += 1) found.push(...(await pass(go, 40)));
  assert.equal(new Set(found).size, 250);
  assert.deepEqual(found.slice(250), found.slice(0, 30), 'then it begins again');
});

test('a sweep that resumes in the middle of the stream list wraps around and yields no stream twice', async () => {
  const { store } = await dueStreams(250);
  const go = createResumableIterator(store, { state: 'due' });
  await pass(go, 130);
  const second = await pass(go);
  assert.deepEqual([second.length, new Set(second).size, second[0]], [250, 250, 'k130']);
  assert.equal((await pass(go))[0], 'k000');
});

test('a sweep revisits a stream that becomes due again, even if no sweep finishes a page of streams', async () => {
  let time = 0;
  const due = new Map<string, number>();
  const comes = (key: string): void => void due.set(key, (time += 1));
  const list: StreamAdmin['list'] = async (consumer, { limit }) => {
    const keys = [...due].toSorted(([, left], [, right]) => left - right).map(([key]) => key);
    const streams = keys
      .slice(0, limit)
      .map((key) => ({ ref: { consumer, source: '', key }, error: 'none' }));
    return { streams, ...(keys.length > limit && { next: 'more' }) };
  };
  const go = createResumableIterator({ list }, { state: 'due' });
  comes('again');
  for (let index = 0; index < 150; index += 1) comes(`k${index}`);
  const turns: number[] = [];
  for (let round = 0; round < 40; round += 1) {
    for (const key of await pass(go, 10)) {
      due.delete(key);
      if (key !== 'again') comes(`${key}+`);
      else turns.push(round);
    }
    if (!due.has('again')) comes('again');
  }
  assert.deepEqual(turns, [0, 16, 32]);
});

test('after a list call fails, the next sweep pass resumes at the failed page', async () => {
  const { store } = await dueStreams(150);
  let lists = 0;
  const failing: Pick<StreamAdmin, 'list'> = {
    async list(consumer, query) {
      lists += 1;
      if (lists === 2) throw storeUnavailable('no answer');
      return store.list(consumer, query);
    },
  };
  const go = createResumableIterator(failing, { state: 'due' });
  await assert.rejects(pass(go), { code: 'STORE_UNAVAILABLE' });
  assert.equal((await pass(go))[0], 'k100');
});

test('sweep passes keep a separate position for each consumer', async () => {
  const { store } = await dueStreams(150);
  const go = createResumableIterator(store, { state: 'due' });
  await pass(go, 120);
  for await (const _ of go('another', () => false)) assert.fail('it has no streams');
  assert.equal((await pass(go))[0], 'k120');
});

test('a slow stream does not delay other streams in a sweep, and an error waits for all workers to end', async () => {
  const { clock, store } = await dueStreams(250);
  const done: string[] = [];
  const work = forEachWithConcurrency(
    4,
    createResumableIterator(store, { state: 'due' })(CONSUMER, () => false),
    async ({ ref }) => {
      if (ref.key === 'k000') await sleep(clock, 60_000);
      done.push(ref.key);
    },
  );
  await clock.advance(0);
  assert.equal(done.length, 249);
  await clock.until(work);
  assert.equal(done.at(-1), 'k000');
  let active = 0;
  const failing = forEachWithConcurrency(
    4,
    createResumableIterator(store, { state: 'due' })(CONSUMER, () => false),
    async ({ ref }) => {
      active += 1;
      await sleep(clock, 10);
      active -= 1;
      if (ref.key === 'k001') throw new Error('made for a test');
    },
  );
  await assert.rejects(clock.until(failing), /made for a test/);
  assert.equal(active, 0);
});
