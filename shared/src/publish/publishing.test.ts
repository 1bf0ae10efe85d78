import assert from 'node:assert/strict';
import test from 'node:test';
import { leaseLost } from '../core/errors.ts';
import { compose } from '../core/compose.ts';
import type { Context, Handler } from '../core/handler.ts';
import { silent } from '../core/log.ts';
import type { Attributes, Message, OutgoingMessage } from '../core/message.ts';
import { ack, type Outcome, retry } from '../core/outcome.ts';
import { memoryPublisher } from '../testing/index.ts';
import type { Publisher } from './publisher.ts';
import { publishing } from './publishing.ts';

const context = (parts: Partial<Context> = {}): Context => ({
  consumer: 'c',
  source: 's',
  now: () => 0,
  deadline: Infinity,
  signal: new AbortController().signal,
  log: silent,
  ...parts,
});
const message: Message = { id: '42', data: Buffer.alloc(0), attributes: {}, publishTime: new Date(0) };
const out = (text: string, attributes: Attributes = {}): OutgoingMessage => ({
  topic: 't',
  data: Buffer.from(text),
  attributes,
});
const run = (
  publisher: Publisher,
  handler: Handler,
  parts: Partial<Context> = {},
  input = message,
): Promise<Outcome> => compose(handler, [publishing(publisher)])(input, context(parts));

test('publishing sends the returned messages in order and removes them from the outcome', async () => {
  const publisher = memoryPublisher();
  const outcome = await run(publisher, async () => ack('handled', [out('a'), out('b'), out('c')]));
  assert.deepEqual(outcome, { kind: 'ack', reason: 'handled' });
  assert.deepEqual(
    publisher.published.map(({ data }) => Buffer.from(data).toString()),
    ['a', 'b', 'c'],
  );
});

test('the publishing middleware returns an outcome unchanged if it has no messages to publish', async () => {
  const publisher = memoryPublisher();
  assert.deepEqual(await run(publisher, async () => ack('duplicate')), { kind: 'ack', reason: 'duplicate' });
  assert.equal((await run(publisher, async () => retry(new Error('x')))).kind, 'retry');
  assert.equal(publisher.published.length, 0);
});

test('B52: publishing returns the outcome only after the publish is confirmed', async () => {
  let confirm = (): void => {};
  const publisher: Publisher = { publish: () => new Promise((resolve) => (confirm = () => resolve('1'))) };
  let answered = false;
  const answer = run(publisher, async () => ack('handled', [out('a')])).then(() => (answered = true));
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(answered, false);
  confirm();
  await answer;
});

test('a transient publish failure causes a retry and stops the remaining publishes', async () => {
  const publisher = memoryPublisher();
  publisher.failOn(2, 'refused');
  const outcome = await run(publisher, async () => ack('handled', [out('a'), out('b'), out('c')]));
  assert.equal(outcome.kind, 'retry');
  assert.equal(publisher.published.length, 1);
});

test('a permanent publish failure causes a dead letter', async () => {
  const outcome = await run(memoryPublisher(), async () => ack('handled', [out('a', { goog: 'x' })]));
  assert.equal(outcome.kind, 'deadLetter');
});

test('B10: a rerun of the handler publishes its messages with the same dedupIds', async () => {
  const publisher = memoryPublisher();
  publisher.failOn(2, 'reply lost');
  const handler: Handler = async () => ack('handled', [out('a'), out('b')]);
  await run(publisher, handler);
  await run(publisher, handler);
  const ids = publisher.published.map(({ attributes }) => attributes['dedupId']);
  assert.equal(ids.length, 4);
  assert.equal(new Set(ids).size, 2);
  assert.equal(ids[0], ids[2]);
  assert.match(ids[0] ?? '', /^[A-Za-z0-9_-]{43}$/);
});

test('B08: generated dedupIds differ by consumer, source, incoming message and position', async () => {
  const publisher = memoryPublisher();
  const handler: Handler = async () => ack('handled', [out('a'), out('a')]);
  const own = (dedupId: string): Message => ({ ...message, attributes: { dedupId } });
  await run(publisher, handler);
  await run(publisher, handler, { consumer: 'other' });
  await run(publisher, handler, { source: 'other' });
  await run(publisher, handler, {}, { ...message, id: '43' });
  await run(publisher, handler, {}, own('d'));
  await run(publisher, handler, {}, own('s/42'));
  assert.equal(new Set(publisher.published.map(({ attributes }) => attributes['dedupId'])).size, 12);
});

test('incoming messages with the same dedupId but different IDs produce the same outgoing dedupId', async () => {
  const publisher = memoryPublisher();
  const handler: Handler = async () => ack('handled', [out('a')]);
  for (const id of ['1', '2'])
    await run(publisher, handler, {}, { ...message, id, attributes: { dedupId: 'd' } });
  const [first, second] = publisher.published;
  assert.equal(first?.attributes['dedupId'], second?.attributes['dedupId']);
});

test("publishing keeps a dedupId set by the handler and does not modify the handler's messages", async () => {
  const publisher = memoryPublisher();
  const given = out('a', { dedupId: 'mine' });
  const plain = out('b');
  await run(publisher, async () => ack('handled', [given, plain]));
  assert.equal(publisher.published[0]?.attributes['dedupId'], 'mine');
  assert.deepEqual(plain.attributes, {});
});

test('a message with 100 attributes is published without a dedupId, and a warning is logged', async () => {
  const publisher = memoryPublisher();
  const lines: string[] = [];
  const log = { ...silent, warn: (text: string) => lines.push(text) };
  const full = Object.fromEntries(Array.from({ length: 100 }, (_, index) => [`k${index}`, 'v']));
  await run(publisher, async () => ack('handled', [out('a', full)]), { log });
  assert.deepEqual(publisher.published[0]?.attributes, full);
  assert.equal(lines.length, 1);
});

test('publishing sends nothing after the lease is lost', async () => {
  const publisher = memoryPublisher();
  const controller = new AbortController();
  const lost = leaseLost('gone');
  const outcome = await run(
    publisher,
    async () => {
      controller.abort(lost);
      return ack('handled', [out('a')]);
    },
    { signal: controller.signal },
  );
  assert.equal(publisher.published.length, 0);
  assert.deepEqual(outcome, { kind: 'retry', error: lost });
});

test('an invalid outgoing message causes a dead letter whose error names the field', async () => {
  const bad: [unknown, RegExp][] = [
    [undefined, /The message is of type undefined/],
    [{ topic: 't', data: Buffer.from('x') }, /attributes is of type undefined/],
    [{ topic: 't', data: 'text', attributes: {} }, /data is of type string/],
    [{ topic: 't', data: Buffer.from('x'), attributes: { n: 1 } }, /"n" is of type number/],
    [{ data: Buffer.from('x'), attributes: {} }, /topic is undefined/],
  ];
  for (const [outgoing, text] of bad) {
    const publisher = memoryPublisher();
    const outcome = await run(publisher, async () => ack('handled', [outgoing as OutgoingMessage]));
    assert.ok(outcome.kind === 'deadLetter', JSON.stringify(outgoing));
    assert.match(String(outcome.error), text);
    assert.equal(publisher.published.length, 0);
  }
});
