/** The tests that every language's numbered publisher must pass unchanged. Its arguments are TOPIC KEY TEXT…. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { hashOf } from '../../../shared/src/core/hash.ts';
import type { Command } from './language-tests.ts';
import { testAbortedReads, testAttributes, testBusyKey } from './publisher-call-tests.ts';
import { type Fault, kill, NODE_PUBLISHER, PublisherShop } from './publisher-fixture.ts';

type Options = Readonly<{ skip: string | false }>;

const failPublish = (code: string): Fault => ({ method: 'Publish', action: { type: 'fail', code } });

const FAULTS: Readonly<Record<string, Fault>> = {
  killedBeforeCommit: kill('before', 'Commit'),
  killedBeforePublish: kill('before', 'Publish'),
  killedAfterPublish: kill('after', 'Publish'),
  replyLost: { method: 'Commit', action: { type: 'lose-reply' } },
  replyLostAsAborted: { method: 'Commit', action: { type: 'lose-reply', code: 'ABORTED' } },
  publishDenied: failPublish('PERMISSION_DENIED'),
};

/**
 * Sends a, b and c to one stream for each fault, which hits b. A failed publisher runs again from b. The stream
 * `neverRetried` ends with b, and its killed publisher does not run again. Returns each stream's effects.
 */
export async function effectsOfFaults(
  publishers: PublisherShop,
  command: Command,
): Promise<Record<string, string>> {
  const send = (key: string, names: readonly string[]): Command => [
    ...command,
    'parcels',
    key,
    ...names.map((name) => `${key}-${name}`),
  ];
  function sendWithFault(key: string, names: readonly string[], fault: Fault): Promise<number | null> {
    const secondCommit = { text: `-counters/${hashOf(`parcels:${key}`)}`, skipCount: 1 };
    const call = fault.method === 'Commit' ? secondCommit : { text: `${key}-b` };
    return publishers.runWithFault(send(key, names), { ...fault, ...call });
  }
  // One at a time, because a Node publisher's relay can take another's stream, whose fault would then miss its program.
  for (const [key, fault] of Object.entries(FAULTS)) {
    const code = await sendWithFault(key, ['a', 'b', 'c'], fault);
    if (code !== 0) await publishers.run(send(key, ['b', 'c']));
  }
  // This comes last, because another Node publisher's own relay could publish the lost message.
  await sendWithFault('neverRetried', ['a', 'b'], kill('before', 'Publish'));

  const effects = await publishers.effects();
  const namesOf = (key: string): string =>
    effects.flatMap((text) => (text.startsWith(`${key}-`) ? text.slice(key.length + 1) : [])).join('');
  return Object.fromEntries([...Object.keys(FAULTS), 'neverRetried'].map((key) => [key, namesOf(key)]));
}

export function testPublisherFaults(
  language: string,
  command: Command,
  options: Options = { skip: false },
): void {
  void test(
    `${language}: each message takes effect once and in order, wherever its publisher fails`,
    options,
    async (t) => {
      const publishers = await PublisherShop.start(t);
      assert.deepEqual(await effectsOfFaults(publishers, command), {
        ...Object.fromEntries(Object.keys(FAULTS).map((key) => [key, 'abc'])),
        neverRetried: 'ab',
      });
      assert.equal(await publishers.numbersTaken(), 20);
      const sources = (await publishers.forwarded()).map(({ attributes }) => attributes['source']);
      assert.deepEqual(new Set(sources), new Set(['cli']), 'Every message must keep its attribute.');
    },
  );
}

/** If Pub/Sub gives a relay the error `code`, or none, the relay stores `field` in the row. */
const RELAY_MARKS = [
  { key: 'sent', field: 'expiresAt', code: undefined },
  { key: 'failed', field: 'failedAt', code: 'INVALID_ARGUMENT' },
  { key: 'postponed', field: 'nextTryAt', code: 'PERMISSION_DENIED' },
] as const;

/** `driver` is the language's program in the folder `drivers`. */
export function testPlainRowPublisher(
  language: string,
  command: Command,
  driver: Command,
  options: Options,
): void {
  testPublisherFaults(language, command, options);
  testAttributes(language, driver, options);
  testAbortedReads(language, driver, options);
  testBusyKey(language, driver, 8, options);

  void test(
    `${language}: one key on two topics has two counters in the deployment's database`,
    options,
    async (t) => {
      const publishers = await PublisherShop.start(
        t,
        `functions: { refunds: { kind: fifo, from: refunds, to: refunds-sorted } }
subscriptions: { ledger: { topic: refunds-sorted } }`,
      );
      await publishers.run([...command, 'parcels', 'Łódź', 'a']);
      await publishers.run([...command, 'refunds', 'Łódź', 'x', 'y']);
      await publishers.run([...NODE_PUBLISHER, 'parcels', 'Łódź', 'b']);
      assert.deepEqual(await publishers.effects(['tracking', 'ledger']), ['a', 'b', 'x', 'y']);
      assert.equal(await publishers.numbersTaken(), 4);
    },
  );

  void test(`${language}: a rerun completes rows of bytes that a relay has marked`, options, async (t) => {
    const publishers = await PublisherShop.start(t);
    const { firestore, publishes } = publishers;
    const { clock, faults } = publishers.shop.stack;
    const rows = firestore.collection('pubsub-guarantees-outbox-rows');
    const keys = RELAY_MARKS.map(({ key }) => key);
    const send = (key: string): Command => [...driver, 'parcels', key, `${key}-a`, `${key}-b`];
    // The relay's next attempt must not come before the rerun.
    clock.freeze();
    for (const { key, field, code } of RELAY_MARKS) {
      await publishers.runWithFault(send(key), { ...kill('before', 'Publish'), text: `${key}-a` });
      const rules = code ? [{ service: 'pubsub', resource: '*/topics/parcels', ...failPublish(code) }] : [];
      faults.set({ seed: 1, rules });
      await clock.advance(60_000);
      const query = rows.where('attributes.sequenceKey', '==', `parcels:${key}`);
      await until(async () => (await query.get()).docs[0]?.get(field), `the row has ${field}`, 500);
      faults.clear();
    }

    publishes.length = 0;
    await Promise.all(keys.map((key) => publishers.run(send(key))));
    clock.resume();
    const effects = await publishers.effects();
    for (const key of keys) {
      const events = [`${key}-a`, `${key}-b`];
      assert.deepEqual(
        effects.filter((text) => text.startsWith(key)),
        events.map((event) => `${event}\xFF`),
      );
      assert.deepEqual((await firestore.doc(`parcels/${key}`).get()).get('history'), events);
    }
    assert.equal((await rows.orderBy('failedAt').get()).size, 0, 'A published row must not stay failed.');
    assert.equal(
      publishes.length,
      5,
      'Every message except the one that the relay sent must be published once.',
    );
  });
}
