/**
 * A long stream must not delay the end of a relay pass, other streams, or a publisher that commits while the stream is
 * drained.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '#shared/core/clock.ts';
import { outbox } from '#shared/outbox/outbox.ts';
import { registerSdk } from '../telemetry/sdk.ts';
import { message, world } from './world.ts';

const { signal } = new AbortController();

/** Creates a fixture whose topic takes `publishMs` for each message. */
function slowWorld(options: Parameters<typeof world>[0] = {}, publishMs = 10) {
  const made = world(options);
  const { clock, publisher } = made;
  const { publish } = publisher;
  Object.assign(publisher, {
    publish: async (...args: Parameters<typeof publish>) => {
      await sleep(clock, publishMs);
      return publish(...args);
    },
  });
  return made;
}

test('a relay pass stops a long stream at its deadline, and the next pass continues it', async () => {
  const { clock, store, relayOf, texts } = slowWorld();
  const box = outbox(store, { clock });
  const all = Array.from({ length: 500 }, (_, row) => `${row}`);
  await store.transact(async (transaction) =>
    (await box.reserve(transaction, { sequenceKey: 'long' })).add(...all.map(message)),
  );
  const deadline = clock.monotonic() + 1_000;
  const { isWhole } = await clock.until(relayOf().sweep({ signal, deadline }));
  assert.ok(clock.monotonic() <= deadline + 20, `it ended ${clock.monotonic() - deadline} ms late`);
  assert.equal(isWhole, false);
  assert.ok(texts().length >= 95, `${texts().length}`);
  await clock.until(relayOf().sweep({ signal }));
  assert.deepEqual(texts(), all);
});

test('a short stream does not wait for thousands of older rows in another stream', async () => {
  const { clock, store, add, relayOf, texts } = slowWorld();
  const box = outbox(store, { clock });
  for (let commit = 0; commit < 10; commit += 1) {
    const rows = Array.from({ length: 500 }, (_, row) => message(`long ${commit * 500 + row}`));
    await store.transact(async (transaction) =>
      (await box.reserve(transaction, { sequenceKey: 'long' })).add(...rows),
    );
  }
  await clock.advance(1);
  await add('short', { sequenceKey: 'short' });
  const pass = relayOf().sweep({ signal });
  await clock.advance(12_000);
  assert.ok(texts().includes('short'));
  const { done: published } = await clock.until(pass);
  assert.equal(published, 5_001);
  assert.deepEqual(
    texts().filter((text) => text !== 'short'),
    Array.from({ length: 5_000 }, (_, row) => `long ${row}`),
  );
});

test('a relay pass ends even if a stream grows as fast as it is published', async () => {
  const { clock, add, relayOf, texts } = slowWorld();
  await add('0', { sequenceKey: 'hot' });
  let isOver = false;
  const pass = relayOf()
    .sweep({ signal })
    .then(() => {
      isOver = true;
    });
  for (let row = 1; row < 6_000 && !isOver; row += 1) {
    await add(`${row}`, { sequenceKey: 'hot' });
    await clock.advance(5);
  }
  assert.ok(isOver, `${texts().length} published, and still at it`);
  await pass;
});

test('the relay loop does not sleep while a stream grows as fast as it is published', async () => {
  const { clock, add, relayOf, texts } = slowWorld();
  const end = new AbortController();
  for (let row = 0; row < 50; row += 1) await add(`${row}`, { sequenceKey: 'hot' });
  const run = relayOf({ interval: '30s' }).run(end.signal);
  for (let row = 50; row < 3_000; row += 1) {
    await add(`${row}`, { sequenceKey: 'hot' });
    await clock.advance(10);
  }
  end.abort();
  await clock.until(run);
  assert.ok(texts().length > 2_900, `${texts().length} of 3000 are published`);
});

test('one relay pass publishes a thousand streams with one row each', async () => {
  const { clock, add, relayOf, texts, store } = slowWorld();
  for (let key = 0; key < 1_000; key += 1) await add(`${key}`, { sequenceKey: `k${key}` });
  const { due: pending, done: published, isWhole } = await clock.until(relayOf().sweep({ signal }));
  assert.deepEqual([pending, published, isWhole, new Set(texts()).size], [1_000, 1_000, true, 1_000]);
  assert.ok(store.rows().every(({ state }) => state === 'sent'));
});

test('afterCommit publishes a row that commits just as an earlier afterCommit on its key is finishing', async () => {
  let looks = 0;
  const { clock, store, relayOf, texts } = world({
    async network(request, send) {
      const answer = await send();
      if (request === 'after') {
        looks += 1;
        // Delays the reply to the relay's second read, which follows the release of its lease. The second row commits
        // during that delay.
        if (looks === 2) await sleep(clock, 1_000);
      }
      return answer;
    },
  });
  const box = outbox(store, { clock, relay: relayOf() });
  const send = async (text: string): Promise<readonly string[]> => {
    const added = await store.transact(async (transaction) =>
      (await box.reserve(transaction, { sequenceKey: 'k' })).add(message(text)),
    );
    await added.afterCommit();
    return [...texts()];
  };
  const first = send('a');
  await clock.advance(500);
  const second = send('b');
  assert.deepEqual(await clock.until(first), ['a']);
  assert.deepEqual(await clock.until(second), ['a', 'b']);
});

/** Starts a relay loop over one stream of 1,000 rows, which is more than a page. */
async function backlog(publishMs: number) {
  let passes = 0;
  const made = slowWorld({}, publishMs);
  const { clock, store, relayOf } = made;
  const box = outbox(store, { clock });
  const rows = Array.from({ length: 500 }, () => message('long'));
  for (let commit = 0; commit < 2; commit += 1) {
    await store.transact(async (transaction) =>
      (await box.reserve(transaction, { sequenceKey: 'long' })).add(...rows),
    );
  }
  const bound = (): Promise<number> => {
    passes += 1;
    return store.bound();
  };
  const end = new AbortController();
  const run = relayOf({ interval: '30s' }, { ...store, bound }).run(end.signal);
  const stop = (): Promise<void> => {
    end.abort();
    return clock.until(run);
  };
  return { ...made, stop, passes: () => passes };
}

test('during a backlog, the relay loop publishes new rows of other keys and updates its gauges', async (t) => {
  const sdk = registerSdk();
  t.after(() => sdk.close());
  const { clock, add, texts, stop } = await backlog(100);
  t.after(stop);
  await clock.advance(1_000);
  for (let key = 0; key < 40; key += 1) await add('later', { sequenceKey: `k${key}` });
  await clock.advance(21_000);
  assert.equal(texts().filter((text) => text === 'later').length, 40);
  const age = (await sdk.points()).find(({ name }) => name === 'pubsub_guarantees.outbox.pending.age');
  assert.ok((age?.value ?? 0) >= 10);
});

test('the relay loop does not rescan a slow backlog until it has published 5% of it', async (t) => {
  const { clock, passes, stop } = await backlog(1_000);
  t.after(stop);
  await clock.advance(60_000);
  assert.equal(passes(), 2);
});
