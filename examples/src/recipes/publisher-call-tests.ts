/** Tests a numbered publisher's calls with bad attributes and under contention. Each test takes a program in `drivers`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import type { Command } from './language-tests.ts';
import { PublisherShop, withAttributes } from './publisher-fixture.ts';

type Options = Readonly<{ skip: string | false }>;

const manyAttributes = (length: number): Record<string, string> =>
  Object.fromEntries(Array.from({ length }, (_, index) => [`a${index}`, 'x']));

const VALID = {
  limits: { empty: '', full: 'ż'.repeat(512), ['ż'.repeat(128)]: 'x', 'x-goog-user': 'ann', 'a.b': 'x' },
  most: manyAttributes(96),
  similar: { delayed: 'x', undelay: 'x' },
};
const INVALID = {
  longValue: { note: `${'ż'.repeat(512)}x` },
  longName: { [`${'ż'.repeat(128)}x`]: 'x' },
  emptyName: { '': 'x' },
  tooMany: manyAttributes(97),
  goog: { GoogTrace: 'x' },
  cancel: { cancel: 'true' },
  delay: { delay: '5m' },
  deliverAt: { deliverAt: '2030-01-01T00:00:00Z' },
  scheduleKey: { scheduleKey: 'k' },
};
const PYTHON_PARAMETERS = ['data', 'ordering_key', 'retry', 'self', 'timeout', 'topic'];
/** A Go string cannot be null. */
const INVALID_BY_LANGUAGE: Readonly<Record<string, Record<string, object>>> = {
  java: { missing: { traceparent: null } },
  python: {
    missing: { traceparent: null },
    ...Object.fromEntries(PYTHON_PARAMETERS.map((name) => [name, { [name]: '1' }])),
  },
};

/** Returns the driver's line for each call. */
async function sendInThreads(
  { shop }: PublisherShop,
  driver: Command,
  threadCount: number,
  events: readonly string[],
): Promise<string[]> {
  const { ended, lines } = shop.start([
    'env',
    `THREADS=${threadCount}`,
    ...driver,
    'parcels',
    'k',
    ...events,
  ]);
  assert.equal(await ended, 0, shop.errors.slice(-30).join('\n'));
  return lines.filter((line) => /^(?:sent|failed) /.test(line));
}

/** Checks that exactly `events` have changed the driver's document, and have arrived in the order of their commits. */
async function assertCommitted(publishers: PublisherShop, events: readonly string[]): Promise<void> {
  const history: string[] = (await publishers.firestore.doc('parcels/k').get()).get('history');
  assert.deepEqual(history.toSorted(), events.toSorted());
  assert.equal(await publishers.numbersTaken(), events.length);
  assert.deepEqual(
    await publishers.effects(),
    history.map((event) => `${event}\xFF`),
  );
}

export function testAttributes(language: string, driver: Command, options: Options): void {
  void test(
    `${language}: an attribute either arrives, or fails its call before the commit`,
    options,
    async (t) => {
      const publishers = await PublisherShop.start(t, 'functions: { parcels: { kind: pipeline } }');
      const invalid = { ...INVALID, ...INVALID_BY_LANGUAGE[language] };
      const replaced = { dedupId: 'mine', sequence: '9', sequenceKey: 'other', sequenceEpoch: 'other' };
      const attributes = { ...invalid, replaced, ...VALID };
      const sent = ['replaced', ...Object.keys(VALID)];
      assert.deepEqual(
        await sendInThreads(publishers, withAttributes(driver, attributes), 1, Object.keys(attributes)),
        [...Object.keys(invalid).map((event) => `failed ${event}`), ...sent.map((event) => `sent ${event}`)],
      );
      await assertCommitted(publishers, sent);
      const forwarded = await publishers.forwarded();
      for (const [event, own] of Object.entries(VALID))
        assert.partialDeepStrictEqual(forwarded.find(({ data }) => data === `${event}\xFF`)?.attributes, own);
    },
  );
}

export function testAbortedReads(language: string, driver: Command, options: Options): void {
  void test(
    `${language}: an aborted read repeats the transaction, also in the callback`,
    options,
    async (t) => {
      const publishers = await PublisherShop.start(t);
      const reads = { counter: '-counters/', callback: '/documents/parcels/k' };
      for (const [event, text] of Object.entries(reads)) {
        const code = await publishers.runWithFault([...driver, 'parcels', 'k', event], {
          method: 'BatchGetDocuments',
          action: { type: 'fail', code: 'ABORTED' },
          text,
        });
        assert.equal(code, 0, publishers.shop.errors.slice(-30).join('\n'));
      }
      await assertCommitted(publishers, Object.keys(reads));
    },
  );
}

/**
 * Eight threads, and then eight processes, send three events each to one key. `startFirestore` starts a server that
 * replaces the stack's Firestore for the publishers.
 */
export function testBusyProcesses(
  title: string,
  driver: Command,
  options: Options,
  startFirestore?: () => Promise<Readonly<{ address: string; close(): Promise<void> }>>,
): void {
  void test(`${title}: 8 threads and then 8 processes on one key complete every call`, options, async (t) => {
    const publishers = await PublisherShop.start(t);
    const { addresses, config } = publishers.shop.stack;
    const server = await startFirestore?.();
    t.after(() => server?.close());
    const host = server?.address ?? addresses.firestore;
    const databaseId = config.database.name;
    const firestore = new Firestore({ projectId: addresses.project, databaseId, host, ssl: false });
    t.after(() => firestore.terminate());
    const command: Command = ['env', `FIRESTORE_EMULATOR_HOST=${host}`, ...driver];
    const eventsOf = (worker: string): string[][] =>
      Array.from({ length: 8 }, (_, index) => ['a', 'b', 'c'].map((name) => `${worker}-${index}${name}`));
    const [threadEvents, processEvents] = [eventsOf('thread').flat(), eventsOf('process')];

    const lines = await sendInThreads(publishers, command, 8, threadEvents);
    assert.deepEqual(
      lines.toSorted(),
      threadEvents.map((event) => `sent ${event}`),
      publishers.shop.errors.slice(-30).join('\n'),
    );
    await Promise.all(processEvents.map((events) => publishers.run([...command, 'parcels', 'k', ...events])));

    const history: string[] = (await firestore.doc('parcels/k').get()).get('history');
    assert.deepEqual(history.toSorted(), [...processEvents.flat(), ...threadEvents]);
    assert.deepEqual(
      await publishers.effects(),
      history.map((event) => `${event}\xFF`),
    );
  });
}

export function testBusyKey(language: string, driver: Command, threadCount: number, options: Options): void {
  void test(`${language}: ${threadCount} threads on one key complete every call`, options, async (t) => {
    const publishers = await PublisherShop.start(t);
    const events = Array.from({ length: 3 * threadCount }, (_, index) => `event-${index}`);
    assert.deepEqual(
      (await sendInThreads(publishers, driver, threadCount, events)).toSorted(),
      events.map((event) => `sent ${event}`).toSorted(),
      publishers.shop.errors.slice(-30).join('\n'),
    );
    await assertCommitted(publishers, events);
  });
}
