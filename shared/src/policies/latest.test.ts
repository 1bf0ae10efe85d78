import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { latestStoreContract } from '../contracts/latest/store.ts';
import { sleep } from '../core/clock.ts';
import { compose } from '../core/compose.ts';
import type { Handler } from '../core/handler.ts';
import { silent } from '../core/log.ts';
import { ack } from '../core/outcome.ts';
import { memoryClaims } from '../dedup/memory.ts';
import { aContext, aMessage } from '../fixtures/deliveries.ts';
import { guarded } from '../guarded.ts';
import { forward } from '../publish/forward.ts';
import { cloudEventHandler } from '../receive/cloud-event-handler.ts';
import { memoryPublisher } from '../testing/memory-publisher.ts';
import { virtualClock } from '../testing/virtual-clock.ts';
import { latest } from './latest.ts';
import { memoryLatest } from './latest/memory.ts';

const SELECTORS = { key: 'body:/id', version: 'body:/version' };
const update = (version: number) =>
  aMessage(String(version), { text: JSON.stringify({ id: 'doc-1', version }) });

latestStoreContract('memory', memoryLatest(), setTimeout);

test("latest renews a running handler's lease, and starts the waiting version as soon as it ends", async () => {
  const clock = virtualClock();
  const starts: number[] = [];
  const work: Handler = async () => {
    starts.push(clock.monotonic());
    await sleep(clock, 10_100);
    return ack();
  };
  const handler = compose(work, [latest(memoryLatest({ clock }), { ...SELECTORS, lease: '2s', clock })]);
  const outcomes = Promise.all([1, 2].map((version) => handler(update(version), aContext(clock))));
  assert.deepEqual(await clock.until(outcomes), [ack(), ack()]);
  assert.deepEqual(starts, [0, 10_100]);
});

/** Delivers the versions 1 to 5 together to a handler that takes a second. Returns when and how each delivery ended. */
async function deliverFive(abortNewestAtMs = 60_000) {
  const clock = virtualClock();
  const work: Handler = () => sleep(clock, 1_000).then(() => ack());
  const handler = compose(work, [latest(memoryLatest({ clock }), { ...SELECTORS, clock })]);
  const newest = new AbortController();
  clock.after(abortNewestAtMs, () => newest.abort());
  const ends = [1, 2, 3, 4, 5].map(async (version) => {
    const context = { ...aContext(clock), ...(version === 5 && { signal: newest.signal }) };
    const outcome = await handler(update(version), context);
    return `${outcome.kind === 'ack' ? outcome.reason : outcome.kind} ${clock.monotonic()}`;
  });
  return clock.until(Promise.all(ends));
}

test('latest runs only the newest waiting version, and the others end as soon as it starts', async () => {
  assert.deepEqual(await deliverFive(), [
    'handled 1000',
    'stale 1000',
    'stale 1000',
    'stale 1000',
    'handled 2000',
  ]);
});

test('latest runs the next newest version if the newest stops waiting', async () => {
  assert.deepEqual(await deliverFive(900), [
    'handled 1000',
    'stale 1000',
    'stale 1000',
    'handled 2000',
    'retry 900',
  ]);
});

test("latest replaces a forwarded message's ordering key with the entity key", async () => {
  const clock = virtualClock();
  const publisher = memoryPublisher();
  const handler = guarded(forward('out'), {
    publisher,
    deadLetterTopic: 'dead',
    latest: latest(memoryLatest({ clock }), { ...SELECTORS, clock }),
  });
  await handler(update(1), aContext(clock));
  await handler({ ...update(2), orderingKey: 'other' }, aContext(clock));
  assert.deepEqual(
    publisher.published.map(({ orderingKey }) => orderingKey),
    ['doc-1', 'doc-1'],
  );
});

test('latest reports VERSION_CONFLICT for a different event with the same timestamp, but drops a copy', async () => {
  class Snapshot {
    readonly exists = true;
  }
  const ran: string[] = [];
  const newest = latest(memoryLatest(), { key: 'attribute:ce-subject', version: 'attribute:ce-time' });
  const handler = compose(async ({ id }) => (ran.push(id), ack()), [newest]);
  const trigger = cloudEventHandler(handler, { consumer: 'prices', log: silent });
  const event = { source: 'firestore', type: 'written', subject: 'products/7', time: '2030-01-01T10:00:06Z' };
  const send = (id: string) => trigger({ ...event, id, data: new Snapshot() });
  await send('created');
  await send('created');
  await assert.rejects(send('deleted'), /VERSION_CONFLICT/);
  assert.deepEqual(ran, ['created']);
});

test('latest throws for an invalid store or option', () => {
  for (const [store, options, message] of [
    [memoryClaims(), SELECTORS, /firestoreLatest/],
    [memoryLatest(), { key: 'body:/id' }, /version/],
    [memoryLatest(), { ...SELECTORS, key: 'id' }, /key.*JSON Pointer/],
    [memoryLatest(), { ...SELECTORS, version: ['body:/a', 'body:/b'] }, /not a list/],
    [memoryLatest(), { ...SELECTORS, version: 'value:new' }, /latest.version.*integer/],
    [memoryLatest(), { ...SELECTORS, onTie: 'last' }, /onTie.*lastPublished/],
    [memoryLatest(), { ...SELECTORS, retention: '10s' }, /retention.*more than lease/],
  ] as const) {
    assert.throws(() => latest(store as never, options as never), { code: 'INVALID_OPTION', message });
  }
});

test('a VERSION_CONFLICT mentions field order only if the data is a JSON object', async () => {
  const handler = latest(memoryLatest(), { key: 'value:k', version: 'value:1' })(async () => ack());
  const send = (text: string) => handler(aMessage(text, { text }), aContext(virtualClock()));
  await send('placed');
  for (const text of ['paid', '{"a":1}']) {
    const outcome = await send(text);
    assert.ok(outcome.kind === 'deadLetter');
    assert.equal(String(outcome.error).includes('Field order'), text !== 'paid');
  }
});
