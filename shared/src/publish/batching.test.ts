import assert from 'node:assert/strict';
import test from 'node:test';
import { PermanentError, TransientError } from '../core/errors.ts';
import type { OutgoingMessage } from '../core/message.ts';
import { virtualClock } from '../testing/index.ts';
import { batching, type BatchingOptions } from './batching.ts';
import { PUBLISH_REFUSED } from './send-all.ts';

type Request = Readonly<{
  texts: readonly string[];
  succeed(ids?: readonly string[]): Promise<void>;
  fail(error: unknown): Promise<void>;
}>;
const out = (text: string, orderingKey?: string, topic = 't'): OutgoingMessage => ({
  topic,
  data: Buffer.from(text),
  attributes: {},
  ...(orderingKey !== undefined && { orderingKey }),
});
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const refused = new PermanentError(PUBLISH_REFUSED, 'refused');

/** Creates a batcher with a fake server. The test resolves or rejects each request. */
function setUp(parts: Partial<BatchingOptions> = {}) {
  const clock = virtualClock();
  const requests: Request[] = [];
  const batches = batching(
    (messages) =>
      new Promise((resolve, reject) => {
        const texts = messages.map(({ data }) => Buffer.from(data).toString());
        requests.push({
          texts,
          succeed: (ids = texts.map((text) => `id-${text}`)) => (resolve(ids), turn()),
          fail: (error) => (reject(error as Error), turn()),
        });
      }),
    { clock, timeoutMs: 10_000, delayMs: 5, maxMessages: 3, maxBytes: 100, ...parts },
  );
  const publish = (...args: Parameters<typeof out>): Promise<string> => {
    const answer = batches.publish(out(...args));
    answer.catch(() => {});
    return answer;
  };
  const sent = (): string[] => requests.map(({ texts }) => texts.join(' '));
  return { clock, requests, batches, publish, sent };
}

test('messages published within the batch delay are sent in one request', async () => {
  const { clock, requests, publish, sent } = setUp();
  const answers = [publish('a'), publish('b')];
  await clock.advance(4);
  assert.deepEqual(sent(), []);
  await clock.advance(1);
  assert.deepEqual(sent(), ['a b']);
  await requests[0]?.succeed();
  assert.deepEqual(await Promise.all(answers), ['id-a', 'id-b']);
  assert.equal(clock.pending(), 0);
});

test('a batch is sent immediately when it reaches maxMessages or maxBytes', async () => {
  const { publish, sent } = setUp();
  for (const text of ['a', 'b', 'c', 'd']) void publish(text);
  assert.deepEqual(sent(), ['a b c']);
  const large = setUp();
  void large.publish('x'.repeat(60));
  void large.publish('y'.repeat(60));
  assert.deepEqual(large.sent(), ['x'.repeat(60), 'y'.repeat(60)]);
  void large.publish('z'.repeat(1_000));
  assert.equal(large.sent()[2], 'z'.repeat(1_000));
});

test('messages with different topics or ordering keys are sent in separate requests', async () => {
  const { clock, publish, sent } = setUp();
  void publish('a');
  void publish('b', 'k1');
  void publish('c', 'k2');
  void publish('d', undefined, 'other');
  await clock.advance(5);
  assert.deepEqual(sent(), ['a', 'b', 'c', 'd']);
});

test('a message waits for the request in flight only if it has the same ordering key', async () => {
  const { clock, requests, publish, sent } = setUp();
  void publish('1', 'k');
  await clock.advance(5);
  const second = publish('2', 'k');
  void publish('3', 'k');
  void publish('x');
  await clock.advance(1_000);
  assert.deepEqual(sent(), ['1', 'x']);
  await requests[0]?.succeed();
  assert.deepEqual(sent(), ['1', 'x', '2 3']);
  await requests[2]?.succeed();
  assert.equal(await second, 'id-2');
});

test('messages that queue up behind a request for their ordering key are batched up to maxMessages', async () => {
  const { clock, requests, publish, sent } = setUp();
  void publish('1', 'k');
  await clock.advance(5);
  for (const text of ['2', '3', '4', '5']) void publish(text, 'k');
  await requests[0]?.succeed();
  assert.deepEqual(sent(), ['1', '2 3 4']);
});

test('a failed request rejects the queued messages of its ordering key, and later publishes succeed', async () => {
  const { clock, requests, publish, sent } = setUp();
  const first = publish('1', 'k');
  await clock.advance(5);
  const second = publish('2', 'k');
  const other = publish('x', 'other');
  await clock.advance(5);
  const down = new TransientError('PUBSUB_UNAVAILABLE', 'down');
  await requests[0]?.fail(down);
  await assert.rejects(first, down);
  await assert.rejects(second, { name: 'TransientError', cause: down });
  await requests[1]?.succeed();
  assert.equal(await other, 'id-x');
  const third = publish('3', 'k');
  await clock.advance(5);
  assert.deepEqual(sent(), ['1', 'x', '3']);
  await requests[2]?.succeed();
  assert.equal(await third, 'id-3');
});

test('a batch with an invalid message is resent one message at a time, so only that message fails', async () => {
  for (const key of [undefined, 'k']) {
    const { clock, requests, publish, sent } = setUp();
    const answers = [publish('a', key), publish('bad', key), publish('c', key)];
    await clock.advance(5);
    await requests[0]?.fail(refused);
    await requests[1]?.succeed();
    await requests[2]?.fail(refused);
    await requests[3]?.succeed();
    assert.deepEqual(sent(), ['a bad c', 'a', 'bad', 'c']);
    const [a, bad, c] = await Promise.allSettled(answers);
    assert.deepEqual(a, { status: 'fulfilled', value: 'id-a' });
    assert.deepEqual(bad, { status: 'rejected', reason: refused });
    assert.deepEqual(c, { status: 'fulfilled', value: 'id-c' });
  }
});

test('if a rejected batch is being resent one message at a time, a transient error fails the rest', async () => {
  const { clock, requests, publish, sent } = setUp();
  const answers = [publish('a', 'k'), publish('b', 'k'), publish('c', 'k')];
  await clock.advance(5);
  await requests[0]?.fail(refused);
  await requests[1]?.fail(new TransientError('X', 'down'));
  const results = await Promise.allSettled(answers);
  assert.deepEqual(
    results.map(({ status }) => status),
    ['rejected', 'rejected', 'rejected'],
  );
  assert.deepEqual(sent(), ['a b c', 'a']);
});

test('a batch that fails with TOPIC_NOT_FOUND is not resent one message at a time', async () => {
  const { clock, requests, publish, sent } = setUp();
  const answers = [publish('a'), publish('b')];
  await clock.advance(5);
  await requests[0]?.fail(new PermanentError('TOPIC_NOT_FOUND', 'no'));
  for (const answer of answers) await assert.rejects(answer, { code: 'TOPIC_NOT_FOUND' });
  assert.equal(sent().length, 1);
});

test('a publish rejects with PUBLISH_TIMEOUT if the server never responds', async () => {
  const { clock, requests, publish } = setUp();
  const first = publish('1', 'k');
  const second = publish('2', 'other');
  await clock.advance(10_000);
  for (const answer of [first, second])
    await assert.rejects(answer, { name: 'TransientError', code: 'PUBLISH_TIMEOUT' });
  assert.equal(clock.pending(), 0);
  await requests[0]?.succeed();
});

test('a queued message is never sent after its publish has been rejected', async () => {
  const { clock, requests, publish, sent } = setUp();
  void publish('1', 'k');
  await clock.advance(5);
  const late = publish('2', 'k');
  await clock.advance(10_000);
  await assert.rejects(late, {
    code: 'PUBLISH_FAILED',
    message: 'The message was not sent because an earlier publish failed.',
  });
  const third = publish('3', 'k');
  await requests[0]?.succeed();
  assert.deepEqual(sent(), ['1', '3']);
  await requests[1]?.succeed();
  assert.equal(await third, 'id-3');
});

test('a publish rejects with PUBLISH_UNCONFIRMED if the response has no ID for its message', async () => {
  const { clock, requests, publish } = setUp();
  const answers = [publish('a'), publish('b'), publish('c')];
  await clock.advance(5);
  await requests[0]?.succeed(['1', '']);
  assert.equal(await answers[0], '1');
  for (const answer of answers.slice(1)) await assert.rejects(answer, { code: 'PUBLISH_UNCONFIRMED' });
});

test('B52: idle() waits for every publish, including publishes that fail', async () => {
  const { clock, requests, publish, batches } = setUp();
  void publish('a');
  void publish('b', 'k');
  let idle = false;
  const done = batches.idle().then(() => (idle = true));
  await clock.advance(5);
  await requests[0]?.succeed();
  assert.equal(idle, false);
  await requests[1]?.fail(new Error('down'));
  await done;
  await batches.idle();
});

test('topics and ordering keys that contain a slash are not merged into one batch', async () => {
  const { clock, publish, sent } = setUp();
  void publish('1', 'k', 't/x');
  void publish('2', 'x/k', 't');
  void publish('3', '', 't');
  await clock.advance(5);
  assert.equal(sent().length, 3);
});
