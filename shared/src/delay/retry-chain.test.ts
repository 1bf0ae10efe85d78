import assert from 'node:assert/strict';
import { test } from 'node:test';
import { omitAttributes } from '../core/attributes.ts';
import { inProgressElsewhere } from '../core/errors.ts';
import type { Attributes, Message } from '../core/message.ts';
import { ack, deadLetter, type Outcome, retry } from '../core/outcome.ts';
import { policyConsumer, RETURN } from '../fixtures/policy-consumer.ts';
import { decodeDelayed } from '../tasks/task-body.ts';
import { memoryPayloads, memoryTasks } from '../testing/index.ts';
import { loadPayload } from '../tasks/claim-check.ts';
import { retryLaterWithBackoff, type RetryLaterOptions } from './retry-later.ts';
import { ThrottledError } from './throttled.ts';

const FAILS = retry(new Error('HTTP 503'), '1m');
const THROWS = retry(new Error('Unknown address'));
const WAITS = [retry(new ThrottledError('1/1', 1_000)), retry(inProgressElsewhere('Held.'))] as const;

/** `deliver` sends a message through the return subscription, and the handler returns `outcome`. */
function setUp(options: Partial<RetryLaterOptions> = {}) {
  let tasks!: ReturnType<typeof memoryTasks>;
  let nextOutcome: Outcome;
  const seen: Attributes[] = [];
  const { send, published } = policyConsumer(
    ({ clock }) => {
      tasks = memoryTasks({ clock });
      const all = { topic: 'projects/p/topics/return', clock, inProgress: '30s', ...options } as const;
      return {
        retryLater: retryLaterWithBackoff(tasks, all, [], { hasReturnRoute: true }),
      };
    },
    async ({ attributes }) => {
      seen.push(attributes);
      return nextOutcome;
    },
  );
  const deliver = (outcome: Outcome, attributes: Attributes = {}, parts: Partial<Message> = {}) => {
    nextOutcome = outcome;
    return send('a', { attributes, subscription: RETURN, ...parts });
  };
  const newest = () => decodeDelayed(tasks.created.at(-1)!.body).message.attributes;
  return { deliver, newest, created: tasks.created, seen, published };
}

test('copies of one return create one next task, after a failure or a wait', async () => {
  const { deliver, newest, created } = setUp();
  await deliver(FAILS);
  for (const [index, outcome] of [FAILS, ...WAITS, ...WAITS, FAILS].entries()) {
    const returned = newest();
    for (const traceparent of ['one', 'other'])
      assert.equal(await deliver(outcome, { ...returned, traceparent }), 'scheduled');
    assert.equal(created.length, index + 2);
  }
});

test('copies of a return with a stored payload create one next task', async () => {
  const payloads = memoryPayloads();
  const { deliver, created } = setUp({ payloads });
  const data = Buffer.alloc(200_000);
  await deliver(FAILS, {}, { data });
  const { attributes } = (await loadPayload(decodeDelayed(created[0]!.body), payloads)).message;
  for (const id of ['one', 'other']) await deliver(FAILS, attributes, { id, data });
  assert.equal(created.length, 2);
  assert.deepEqual((await loadPayload(decodeDelayed(created[1]!.body), payloads)).message.data, data);
});

test('a copy that had to wait ends at its next failure', async () => {
  const { deliver, newest, created } = setUp();
  await deliver(FAILS);
  const returned = newest();
  await deliver(FAILS, returned);
  await deliver(WAITS[0], returned);
  assert.deepEqual([await deliver(FAILS, newest()), created.length], ['scheduled', 3]);
});

test('a new or resent message with the chain of another message gets its own task every time', async () => {
  const { deliver, newest, created } = setUp();
  await deliver(FAILS);
  const returned = newest();
  await deliver(FAILS, returned);
  const others: readonly Partial<Message>[] = [
    { data: Buffer.from('other') },
    { subscription: 'source' },
    { attributes: { ...returned, tenant: 'other' } },
    // The retry of an older Desk, and the reschedule of an older consumer.
    { attributes: omitAttributes(returned, ['retryAttempt']) },
    { attributes: { ...returned, retryAttempt: '2' } },
    { attributes: omitAttributes(returned, ['retryChain']) },
  ];
  for (const parts of [...others, ...others]) await deliver(FAILS, returned, parts);
  assert.equal(created.length, 2 + 2 * others.length);
});

test('neither a handler nor a dead letter gets the chain', async () => {
  const { deliver, newest, seen, published } = setUp();
  await deliver(FAILS);
  await deliver(deadLetter(new Error('Gone')), newest());
  const hasChain = [newest(), seen[1]!, published[0]!.attributes].map((each) => 'retryChain' in each);
  assert.deepEqual(hasChain, [true, false, false]);
});

test('a message with no room for the chain is still rescheduled', async () => {
  const roomy = setUp();
  const data = Buffer.alloc(5_000);
  await roomy.deliver(FAILS, {}, { data });
  const tight = setUp({ maxTaskBytes: roomy.created[0]!.body.length - 1 });
  assert.equal(await tight.deliver(FAILS, {}, { data }), 'scheduled');
  const full = Object.fromEntries(Array.from({ length: 98 }, (_, index) => [`a${index}`, '']));
  assert.equal(await roomy.deliver(FAILS, full), 'scheduled');
});

test('failed deliveries add up across waits, and the last failure is the dead letter', async () => {
  const { deliver, newest, published } = setUp();
  await deliver(WAITS[0], {}, { deliveryAttempt: 98 });
  for (const wait of [...WAITS, ...WAITS]) await deliver(wait, newest(), { deliveryAttempt: 1 });
  await deliver(WAITS[1], newest(), { deliveryAttempt: 2 });
  assert.equal(await deliver(THROWS, newest(), { deliveryAttempt: 1 }), 'Error');
  assert.equal(await deliver(THROWS, newest(), { deliveryAttempt: 2 }), 'RETRIES_EXHAUSTED');
  assert.match(published[0]!.attributes['deadLetterError']!, /failed 100 times.*Unknown address/);
});

test('under an unknown policy, a message runs after 99 crashes but not after 100', async () => {
  const { deliver, newest } = setUp();
  await deliver(WAITS[1], {}, { deliveryAttempt: 100 });
  assert.equal(await deliver(ack(), newest(), { deliveryAttempt: 1 }), 'handled');
  assert.equal(await deliver(ack(), newest(), { deliveryAttempt: 2 }), 'RETRIES_EXHAUSTED');
});

test("a publisher's own retryChain reaches the handler, the retry and the dead letter", async () => {
  const { deliver, newest, seen, published } = setUp();
  const own = { retryChain: 'checkout-7' };
  await deliver(FAILS, own);
  await deliver(deadLetter(new Error('bad')), own);
  for (const attributes of [seen[0], newest(), published[0]?.attributes])
    assert.equal(attributes?.['retryChain'], own.retryChain);
});
