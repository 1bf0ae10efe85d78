/** Tests plain rows, which are written here as the wire contract describes them and without the library. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { suite, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { FieldValue, Timestamp } from '@google-cloud/firestore';
import { runOutbox } from '#shared/cli/run-outbox.ts';
import { systemClock } from '#shared/core/clock.ts';
import { TransientError } from '#shared/core/errors.ts';
import { findUnmigrated } from '#shared/core/unmigrated.ts';
import { memoryLog } from '#shared/fixtures/deliveries.ts';
import { firestoreOutbox } from '#shared/outbox/firestore/index.ts';
import { outbox } from '#shared/outbox/outbox.ts';
import { relay } from '#shared/outbox/relay.ts';
import { memoryPublisher } from '#shared/testing/memory-publisher.ts';
import { upgrade } from '#shared/upgrade/upgrade.ts';
import { firestoreServers, onLocalStack, type OpenedFirestore } from '../support/firestore-servers.ts';
import { message } from './world.ts';

const TOPIC = 'projects/test-project/topics/parcels';
const WRITER_LEASE_MS = 30_000;

type Server = OpenedFirestore & { advance: (milliseconds: number) => Promise<unknown> };

async function openLocal(): Promise<Server> {
  let offsetMs = 0;
  const clock = { ...systemClock(), now: () => Date.now() + offsetMs };
  const opened = await onLocalStack('enforce', undefined, clock);
  return { ...opened, advance: async (milliseconds) => (offsetMs += milliseconds) };
}

const [[localName], ...others] = firestoreServers('enforce');
const servers: [string, () => Promise<Server>][] = [
  [localName, openLocal],
  // The clock of Google's emulator cannot be moved.
  ...others.map(([name, open]) => [name, async () => ({ ...(await open()), advance: sleep })]),
];

async function setUp(t: TestContext, open: () => Promise<Server>) {
  const { firestore, advance, close } = await open();
  t.after(close);
  const prefix = randomUUID();
  const rows = firestore.collection(`${prefix}-outbox-rows`);
  const store = firestoreOutbox(firestore, { rows: rows.id, streams: `${prefix}-outbox-streams` });
  const [publisher, log] = [memoryPublisher(), memoryLog()];
  const relayed = relay(store, publisher, { log });
  const create = (id: string, fields: object = {}) => {
    const pendingAt = { s000: FieldValue.serverTimestamp() };
    const row = { topic: TOPIC, data: id, attributes: {}, pendingAt, ...fields };
    return rows.doc(id).create(Object.fromEntries(Object.entries(row).filter(([, v]) => v !== undefined)));
  };
  /** Returns the data of every message so far, sorted. */
  const sweepAfter = async (milliseconds: number, sweeper = relayed) => {
    await advance(milliseconds);
    await sweeper.sweep({ signal: t.signal });
    return publisher.published.map(({ data }) => Buffer.from(data).toString()).toSorted();
  };
  return { firestore, prefix, rows, store, publisher, log, relayed, create, sweepAfter };
}

/** Each entry has the changed fields, and the field that the error must name. */
const INVALID_ROWS = {
  'no-topic': [{ topic: undefined }, '"topic"'],
  'short-topic': [{ topic: 'parcels' }, '"topic"'],
  'no-data': [{ data: undefined }, '"data"'],
  'map-data': [{ data: { id: 7 } }, '"data"'],
  'null-attributes': [{ attributes: null }, '"attributes"'],
  'list-attributes': [{ attributes: ['a'] }, '"attributes"'],
  'time-attributes': [{ attributes: new Timestamp(1, 0) }, '"attributes"'],
  'integer-attribute': [{ attributes: { sequence: 1 } }, 'attribute "sequence"'],
  'long-attribute': [{ attributes: { note: 'x'.repeat(1_025) } }, 'attribute "note"'],
  'reserved-attribute': [{ attributes: { googId: 'x' } }, '"googId"'],
} as const;

for (const [name, open] of servers) {
  suite(`plain outbox rows on ${name}`, { concurrency: true }, () => {
    test('a relay leaves a row to its publisher for 30 seconds, and then publishes it once', async (t) => {
      const { rows, publisher, create, sweepAfter } = await setUp(t, open);
      const attributes = { dedupId: 'event-1', sequenceKey: 'parcels:9', sequence: '1' };
      await create('a', { data: 'grün', attributes });
      assert.deepEqual(await sweepAfter(0), []);
      await sweepAfter(WRITER_LEASE_MS);
      await sweepAfter(0);
      assert.partialDeepStrictEqual(publisher.published, [{ topic: TOPIC, data: Buffer.from('grün') }]);
      assert.deepEqual(
        publisher.published.map((each) => each.attributes),
        [attributes],
      );
      const stored = (await rows.doc('a').get()).data()!;
      assert.deepEqual([stored.v, stored.pendingAt, stored.attributes], [undefined, undefined, attributes]);
      assert.ok(stored.expiresAt.toMillis() > Date.now() + 7 * 86_400_000);
    });

    test("a relay publishes bytes unchanged, with the document's ID as the default dedupId", async (t) => {
      const { publisher, create, sweepAfter } = await setUp(t, open);
      const data = Buffer.from([0, 0xff, 0xfe]);
      await create('order 17.ü', { data });
      await sweepAfter(WRITER_LEASE_MS);
      assert.deepEqual(
        publisher.published.map((each) => [Buffer.from(each.data), each.attributes]),
        [[data, { dedupId: 'order 17.ü' }]],
      );
    });

    test('neither a sweep nor a trigger publishes a row that its publisher has marked', async (t) => {
      const { rows, relayed, create, sweepAfter } = await setUp(t, open);
      await Promise.all([create('marked'), create('abandoned')]);
      await rows.doc('marked').update({ pendingAt: FieldValue.delete(), expiresAt: new Date() });
      assert.equal(await relayed.tailRow('marked'), 'left');
      assert.deepEqual(await sweepAfter(WRITER_LEASE_MS), ['abandoned']);
    });

    test("a trigger publishes a row before its publisher's 30 seconds have passed", async (t) => {
      const { relayed, create, sweepAfter } = await setUp(t, open);
      await create('a');
      assert.equal(await relayed.tailRow('a'), 'sent');
      assert.deepEqual(await sweepAfter(0), ['a']);
    });

    test('a row whose publish fails is listed with its attempts, and published after the backoff', async (t) => {
      const { store, log, create, sweepAfter } = await setUp(t, open);
      await create('a');
      const publish = () => Promise.reject(new TransientError('PUBLISH_FAILED', 'denied'));
      assert.deepEqual(await sweepAfter(WRITER_LEASE_MS, relay(store, { publish }, { log })), []);
      assert.deepEqual(await store.listRetryingRows!(5), [{ id: 'a', topic: TOPIC, attempts: 1 }]);
      assert.deepEqual(await sweepAfter(3_000), ['a']);
    });

    test('an invalid row blocks no other row, and its error names the document and the field', async (t) => {
      const { firestore, rows, store, log, relayed, create, sweepAfter } = await setUp(t, open);
      for (const [id, [fields]] of Object.entries(INVALID_ROWS)) await create(id, fields);
      await create('plain');
      await firestore.runTransaction((transaction) => outbox(store).send(transaction, message('library')));
      assert.deepEqual(await sweepAfter(WRITER_LEASE_MS), ['library', 'plain']);
      const failures = (await relayed.listFailures()).rows;
      for (const [id, [, field]] of Object.entries(INVALID_ROWS)) {
        const { text } = failures.find((failure) => failure.id === id)!;
        assert.ok(text.includes(field) && text.includes(`${rows.id}/${id},`), text);
        assert.partialDeepStrictEqual(log.lines, [{ fields: { event: 'outbox_failed', error: text } }]);
      }
      assert.equal((await relayed.sweep({ signal: t.signal })).due, 0);
    });

    test('an invalid row is published after it is corrected and reopened', async (t) => {
      const { rows, relayed, create, sweepAfter } = await setUp(t, open);
      await create('a', { data: 7 });
      await sweepAfter(WRITER_LEASE_MS);
      await rows.doc('a').update({ data: 'corrected' });
      assert.equal(await relayed.reopen('a'), true);
      assert.deepEqual(await sweepAfter(0), ['corrected']);
      assert.deepEqual((await relayed.listFailures()).rows, []);
    });

    test('outbox skip keeps a failed row as sent, and names the command for the gap', async (t) => {
      const { store, rows, create, sweepAfter } = await setUp(t, open);
      const numbered = (sequence: string) => ({ sequenceKey: 'k', sequence, sequenceEpoch: 'e' });
      for (const number of ['1', '2'])
        await create(`event-${number}`, { data: 7, attributes: numbered(number) });
      await sweepAfter(WRITER_LEASE_MS + 1_000);
      assert.match((await runOutbox(store, { kind: 'list', limit: 9 })).lines.join(), /event-2 +k +2 /);
      const command = { kind: 'skip', key: 'k', number: 1 } as const;
      assert.equal((await runOutbox(store, { ...command, epoch: 'other' })).object.skipped, false);
      assert.match((await runOutbox(store, command)).lines.join(), /^skipped 1.*desk streams skip/);
      assert.partialDeepStrictEqual((await store.listFailures(9)).rows, [{ key: 'k', number: 2 }]);
      const row = (await rows.doc('event-1').get()).data();
      assert.deepEqual([row.skipped, row.pendingAt, row.failedAt], [true, undefined, undefined]);
      assert.ok(row.expiresAt instanceof Timestamp);
      assert.equal(await store.reopen('event-1'), false);
      assert.equal((await store.listFailures(9)).rows.length, 1);
    });

    test('the search for unpublished rows finds pending, retried and failed rows, but no sent row', async (t) => {
      const { store, log, create, sweepAfter } = await setUp(t, open);
      const add = (sequence: string, fields = {}) =>
        create(sequence, { attributes: { sequenceKey: 'k', sequence }, ...fields });
      await Promise.all([add('1', { pendingAt: undefined }), add('2', { topic: 'short' }), add('3')]);
      const publish = () => Promise.reject(new TransientError('PUBLISH_FAILED', 'denied'));
      await sweepAfter(WRITER_LEASE_MS + 1_000, relay(store, { publish }, { log }));
      await Promise.all([add('4'), create('unnumbered')]);
      const { rows, isComplete } = await store.listUnpublishedPlainRows!(4);
      assert.equal(isComplete, true);
      assert.deepEqual(
        rows.toSorted((a, b) => a.number - b.number),
        [
          { key: 'k', number: 2, isFailed: true },
          { key: 'k', number: 3, isFailed: false, topic: TOPIC },
          { key: 'k', number: 4, isFailed: false, topic: TOPIC },
        ],
      );
      assert.equal((await store.listUnpublishedPlainRows!(3)).isComplete, false);
    });

    test('the error about a bare timestamp names the row, and its advice publishes the row', async (t) => {
      const { rows, store, log, create, sweepAfter } = await setUp(t, open);
      await create('a', { pendingAt: FieldValue.serverTimestamp() });
      assert.deepEqual(await sweepAfter(WRITER_LEASE_MS), []);
      const { message: text } = (await findUnmigrated(store))!;
      assert.match(text, new RegExp(`${rows.id}/a, because its field "pendingAt" is a bare timestamp`));
      assert.partialDeepStrictEqual(log.lines, [{ level: 'error', fields: { error: text } }]);
      await rows.doc('a').update({ pendingAt: { s000: new Date() } });
      assert.deepEqual(await sweepAfter(0), ['a']);
    });
  });
}

test('the search for unpublished rows reads every page, although the rows have one due time', async (t) => {
  const { firestore, rows, store } = await setUp(t, openLocal);
  const [batch, pendingAt] = [firestore.batch(), { s000: new Date() }];
  for (let number = 1; number <= 501; number += 1) {
    const attributes = { sequenceKey: 'k', sequence: String(number) };
    batch.create(rows.doc(`event-${number}`), { topic: TOPIC, data: '', attributes, pendingAt });
  }
  await batch.commit();
  const found = await store.listUnpublishedPlainRows!(1_000);
  assert.deepEqual([found.rows.length, new Set(found.rows.map(({ number }) => number)).size], [501, 501]);
});

test('the upgrade leaves a plain row unchanged, and reports no problem', async (t) => {
  const { firestore, prefix, rows, create } = await setUp(t, openLocal);
  const { writeTime } = await create('a');
  const { problems } = await upgrade(firestore, { project: 'test-project', sources: new Map(), prefix });
  assert.deepEqual(problems, []);
  assert.deepEqual((await rows.doc('a').get()).updateTime, writeTime);
});
