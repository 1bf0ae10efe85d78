import assert from 'node:assert/strict';
import test from 'node:test';
import { checkAttributes, type CheckAttributesOptions } from '#shared/attributes/check.ts';
import { codeOf, textOf } from '#shared/core/errors.ts';
import type { Context } from '#shared/core/handler.ts';
import { silent } from '#shared/core/log.ts';
import type { Message } from '#shared/core/message.ts';
import { ack, type Outcome } from '#shared/core/outcome.ts';
import { registerSdk } from './telemetry/sdk.ts';
import { virtualClock } from '#shared/testing/index.ts';
import { refusal } from '#shared/fixtures/option-error.ts';

function world(options: Partial<CheckAttributesOptions> = {}) {
  const clock = virtualClock();
  const warned: unknown[] = [];
  const passed: Message[] = [];
  const context = {
    consumer: 'c',
    log: { ...silent, warn: (_: string, fields?: object) => void warned.push(fields) },
  } as unknown as Context;
  const handler = checkAttributes({ clock, applied: [], ...options })(async (message) => {
    passed.push(message);
    return ack();
  });
  const deliver = (attributes: Record<string, string>): Promise<Outcome> =>
    handler({ id: '1', data: Buffer.alloc(0), attributes, publishTime: new Date(clock.now()) }, context);
  const names = (): unknown[] => warned.map((fields) => (fields as { attribute: unknown }).attribute);
  return { clock, deliver, passed, names };
}
const MISSPELT = [
  'dedupID',
  'DEDUPID',
  'Delay',
  'dedup-id',
  'dedup_id',
  'deliver.at',
  'schedule key',
  'Cancel',
];

test('checkAttributes passes a misspelled attribute through unchanged and logs a warning that names it', async () => {
  for (const name of MISSPELT) {
    const { deliver, passed, names } = world({ applied: ['later', 'inOrder'] });
    assert.deepEqual(await deliver({ [name]: 'x' }), ack());
    assert.deepEqual([passed[0]?.attributes, names()], [{ [name]: 'x' }, [name]]);
  }
});

test('checkAttributes does not warn about a name that a selector has read', async () => {
  const { deliver, names } = world({ applied: ['later'] });
  const time = '2030-01-01T00:00:00Z';
  await deliver({ dedup_id: 'a', dedupId: 'a' });
  await deliver({ deliver_at: time, deliverAt: time });
  await deliver({ deliver_at: time, deliveredAfter: time });
  assert.deepEqual(names(), []);
  await deliver({ dedup_id: 'a', dedupId: 'projects/p/subscriptions/s/17' });
  assert.deepEqual(names(), ['dedup_id']);
});

test("checkAttributes does not warn about valid library attributes or the publisher's custom attributes", async () => {
  const { deliver, names } = world({ applied: ['later', 'inOrder'] });
  await deliver({ dedupId: 'a', delay: '5', tenant: 'x', relay: '1', deduplicationId: 'y', sequences: '1' });
  await deliver({ sequence: '1', sequenceKey: 'k', sequenceEpoch: 'e', 'ce-id': '1' });
  await deliver({ scheduleKey: 'k', cancel: 'true', deliverAt: '2030-01-01T00:00:00Z' });
  assert.deepEqual(names(), []);
});

test('checkAttributes warns about a delay or sequence attribute that no middleware has applied, with strict: false', async () => {
  const { deliver, passed, names } = world({ strict: false });
  for (const attributes of [
    { delay: '60' },
    { deliverAt: '2030-01-01T00:00:00Z' },
    { sequence: '1', sequenceKey: 'k' },
    { sequence: '2', sequenceKey: 'k', fencingToken: '9' },
    { delay: '0' },
  ]) {
    await deliver(attributes);
    assert.deepEqual(passed.at(-1)?.attributes, attributes);
  }
  assert.deepEqual(names(), ['delay', 'deliverAt', 'sequence']);
});

test('checkAttributes warns about a message without a sequence attribute if expectsSequence is set, with strict: false', async () => {
  const { deliver, names } = world({ applied: ['inOrder'], expectsSequence: true, strict: false });
  await deliver({ sequence: '1' });
  await deliver({ tenant: 'a' });
  assert.deepEqual(names(), ['sequence']);
});

test('checkAttributes logs at most one warning per minute for each attribute name', async () => {
  const { clock, deliver, names } = world({ strict: false });
  for (let second = 0; second < 119; second += 1) {
    await deliver({ dedupID: 'x', Delay: '1' });
    await clock.advance(1_000);
  }
  assert.deepEqual(names(), ['dedupID', 'Delay', 'dedupID', 'Delay']);
});

test('the metric labels a suspicious attribute with its intended name, not its misspelling', async (t) => {
  const sdk = registerSdk();
  t.after(() => sdk.close());
  const { deliver } = world({ applied: ['inOrder'], expectsSequence: true, strict: false });
  for (const attributes of [{ dedupID: 'x' }, { 'dedup-id': 'x', delay: '5' }]) await deliver(attributes);
  const points = await sdk.points('pubsub_guarantees.attributes.suspicious');
  const counted = points.map(({ attributes, value }) => [
    attributes['pubsub_guarantees.reason'],
    attributes['pubsub_guarantees.answer'],
    value,
  ]);
  assert.deepEqual(counted, [
    ['dedupId', 'misspelled', 2],
    ['sequence', 'missing', 2],
    ['delay', 'not_applied', 1],
  ]);
});

test('strict mode dead-letters only messages with a suspicious attribute, and names the attribute', async () => {
  const { deliver, passed, names } = world({ strict: true, expectsSequence: true, applied: ['inOrder'] });
  for (const [attributes, text] of [
    [{ dedupID: 'x', sequence: '1' }, /dedupID.*Did you mean "dedupId"/],
    [{ delay: '60', sequence: '1' }, /Attribute delay has no effect here/],
    [{ tenant: 'a' }, /Attribute sequence is missing/],
  ] as const) {
    const outcome = await deliver(attributes);
    assert.ok(outcome.kind === 'deadLetter');
    assert.equal(codeOf(outcome.error), 'ATTRIBUTE_REFUSED');
    assert.match(textOf(outcome.error), text);
  }
  assert.deepEqual(await deliver({ sequence: '1', tenant: 'a' }), ack());
  assert.deepEqual([passed.length, names()], [1, []]);
});

test('checkAttributes throws if expectsSequence is set but inOrder is not applied', () => {
  assert.throws(
    () => checkAttributes({ applied: ['later'], expectsSequence: true }),
    refusal(
      'expectsSequence',
      /^expectsSequence is true, but applied is \["later"\]\. Expected: "inOrder" in applied/,
    ),
  );
});
