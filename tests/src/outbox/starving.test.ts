/**
 * Rows that cannot be published must not starve other rows, however many there are and however short a relay pass is.
 * The rows of a blocked stream must be read once, not by every pass.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '#shared/core/clock.ts';
import { TransientError } from '#shared/core/errors.ts';
import { encodeMessage } from '#shared/core/stored-message.ts';
import { message, world } from './world.ts';

const { signal } = new AbortController();
const SWEEP_MS = 60_000;
const [STUCK, GOOD] = [40, 200];

type Kind = 'rows without order' | 'streams' | 'groups of the inbox';

/** Adds rows whose publishes time out, and then healthy rows. Runs `count` one-minute passes, each with a new relay. */
async function passes(kind: Kind, count: number) {
  const made = world();
  const { clock, store, publisher, add, texts, relayOf } = made;
  const { publish } = publisher;
  const tried: string[] = [];
  Object.assign(publisher, {
    async publish(...args: Parameters<typeof publish>) {
      const text = Buffer.from(args[0].data).toString();
      tried.push(text);
      if (!text.startsWith('stuck')) return publish(...args);
      await sleep(clock, 30_000);
      throw new TransientError('PUBLISH_TIMEOUT', 'no answer');
    },
  });
  const plant = async (text: string): Promise<void> => {
    if (kind === 'streams') return void (await add(text, { sequenceKey: text }));
    if (kind === 'rows without order') return void (await add(text));
    const name = `${text.replace(' ', '-')}.w`;
    const rows = ['first', 'second'].map((part, n) => {
      const whole = { ...message(`${text} ${part}`), data: Buffer.from(`${text} ${part}`) };
      const bytes = encodeMessage({ ...whole, id: name, publishTime: new Date(0) });
      return { id: `${name}.${n}`, topic: 'projects/p/topics/t', message: bytes, group: name };
    });
    await store.transact(async (transaction) => store.writeSlot(transaction, { rows }));
  };
  for (let n = 0; n < STUCK; n += 1) await plant(`stuck ${n}`);
  await clock.advance(1);
  for (let n = 0; n < GOOD; n += 1) await plant(`good ${n}`);
  await clock.advance(60_000);
  for (let pass = 0; pass < count; pass += 1) {
    await clock.until(relayOf().sweep({ signal, deadline: clock.monotonic() + SWEEP_MS }));
  }
  return { ...made, tried, good: new Set(texts()).size };
}

for (const kind of ['rows without order', 'streams', 'groups of the inbox'] as const) {
  test(`${STUCK} ${kind} whose publishes time out do not starve ${GOOD} healthy ones`, async () => {
    const { good } = await passes(kind, 4);
    const all = kind === 'groups of the inbox' ? GOOD * 2 : GOOD;
    assert.equal(good, all, `${good} of ${all} are published after four passes`);
  });
}

/** Creates a stream with a failing first row and `behind` more rows. */
async function blocked(how: 'permanent' | 'refused', behind: number) {
  const made = world();
  const { store, failing, box } = made;
  failing.set('bad', how === 'permanent' ? ['permanent'] : Array.from({ length: 1_000 }, () => 'refused'));
  const commit = (texts: readonly string[]) =>
    store.transact(async (transaction) =>
      (await box.reserve(transaction, { sequenceKey: 'blocked' })).add(...texts.map(message)),
    );
  await commit(['bad']);
  for (let row = 0; row < behind; row += 500) {
    await commit(Array.from({ length: Math.min(500, behind - row) }, (_, n) => `behind ${row + n}`));
  }
  const read = { pending: 0, rows: 0 };
  const { pending, after } = store;
  Object.assign(store, {
    async pending(...asked: Parameters<typeof pending>) {
      const page = await pending(...asked);
      read.pending += page.rows.length;
      return page;
    },
    async after(...asked: Parameters<typeof after>) {
      const rows = await after(...asked);
      read.rows += rows.length;
      return rows;
    },
  });
  return { ...made, read };
}

for (const how of ['permanent', 'refused'] as const) {
  test(`later rows of a stream that is ${how === 'permanent' ? 'blocked' : 'backing off'} are read once, and are published when it recovers`, async () => {
    const behind = 1_000;
    const { clock, read, relayOf, add, texts, failing, store } = await blocked(how, behind);
    const relay = relayOf();
    const first = await relay.sweep({ signal });
    assert.deepEqual([first.due, read.pending], [behind + 1, behind + 1]);
    const before = { ...read };
    for (let pass = 0; pass < 120; pass += 1) {
      await clock.advance(5_000);
      await relay.sweep({ signal });
    }
    const seen = { pending: read.pending - before.pending, rows: read.rows - before.rows };
    // With a backoff of up to a minute, the stream is tried about sixteen times in ten minutes. Each try reads the
    // stream and its first row.
    const most = how === 'permanent' ? 0 : 20;
    assert.ok(seen.pending <= most && seen.rows <= most, JSON.stringify(seen));
    const swept = await relay.sweep({ signal });
    assert.equal(swept.blocked, how === 'permanent' ? 1 : 0);
    // Rows that are committed meanwhile are read once as well, and another stream is not delayed.
    await add('late', { sequenceKey: 'blocked' });
    await add('other', { sequenceKey: 'other' });
    await relay.sweep({ signal });
    assert.deepEqual(texts(), ['other']);
    failing.clear();
    if (how === 'permanent') assert.equal(await relay.resume('blocked'), true);
    await clock.advance(60_000);
    await relay.sweep({ signal });
    const rest = Array.from({ length: behind }, (_, n) => `behind ${n}`);
    assert.deepEqual(texts(), ['other', 'bad', ...rest, 'late']);
    assert.ok(store.rows().every(({ state, dueMs }) => state === 'sent' && dueMs === undefined));
    const after = { ...read };
    for (let pass = 0; pass < 3; pass += 1) await relay.sweep({ signal });
    assert.deepEqual(read, after, 'nothing of it is looked at any more');
  });
}

test('a blocked stream with a large backlog does not starve other streams in its shard', async () => {
  const { clock, add, texts, relayOf, store } = await blocked('permanent', 3_000);
  await clock.advance(1_000);
  // With this many streams, some share the shard of the blocked stream.
  const others = Array.from({ length: 100 }, (_, n) => `other ${n}`);
  for (const other of others) await add(other, { sequenceKey: other });
  // Each page takes a second, so a three-second pass reads only a few pages.
  const { pending } = store;
  Object.assign(store, {
    async pending(...asked: Parameters<typeof pending>) {
      await sleep(clock, 1_000);
      return pending(...asked);
    },
  });
  // Each pass removes one page of 25 rows and two pages of 400 from later scans, which is 825 of the 3,000 rows.
  for (let pass = 0; pass < 5; pass += 1) {
    await clock.until(relayOf().sweep({ signal, deadline: clock.monotonic() + 3_000 }));
  }
  assert.deepEqual(texts().toSorted(), others.toSorted());
});

test('a relay pass tries each failing row once and then ends', async () => {
  const { clock, add, publisher, relayOf } = world({ shards: 1 });
  const tried: string[] = [];
  Object.assign(publisher, {
    async publish({ data }: { data: Uint8Array }) {
      tried.push(Buffer.from(data).toString());
      await sleep(clock, 1_500);
      throw new TransientError('PUBSUB_UNAVAILABLE', 'down');
    },
  });
  for (let row = 0; row < 900; row += 1) await add(`${row}`);
  const { isWhole, failed } = await clock.until(relayOf().sweep({ signal }));
  assert.deepEqual([isWhole, failed, tried.length, new Set(tried).size], [true, 900, 900, 900]);
});

test("a relay pass that times out partway through one inbox handler's messages is resumed by the next", async () => {
  const { clock, store, failing, relayOf, texts } = world();
  const all = Array.from({ length: 9 }, (_, row) => `g.w.${row}`);
  const rows = all.map((id) => {
    failing.set(id, [{ milliseconds: 1_000 }]);
    const bytes = encodeMessage({ ...message(id), data: Buffer.from(id), id, publishTime: new Date(0) });
    return { id, topic: 'projects/p/topics/t', message: bytes, group: 'g.w' };
  });
  await store.transact(async (transaction) => store.writeSlot(transaction, { rows }));
  const { isWhole } = await clock.until(relayOf().sweep({ signal, deadline: clock.monotonic() + 2_500 }));
  assert.deepEqual([isWhole, texts()], [false, all.slice(0, 3)]);
  await clock.until(relayOf().sweep({ signal }));
  assert.deepEqual(texts(), all);
});

test('a relay pass that is aborted while it claims a row releases the lease', async () => {
  const { clock, store, add, relayOf, texts } = world();
  await add('a');
  const end = new AbortController();
  const claim: typeof store.claim = (...asked) => {
    end.abort();
    return store.claim(...asked);
  };
  await clock.until(relayOf({}, { ...store, claim }).sweep({ signal: end.signal }));
  assert.deepEqual(texts(), []);
  await clock.until(relayOf().sweep({ signal }));
  assert.deepEqual(texts(), ['a']);
});
