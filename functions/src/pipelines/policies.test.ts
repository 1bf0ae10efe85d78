/** Tests the functions' options for a dedupId conflict, an outdated version and an unavailable claim store. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { type Message, type OutgoingMessage, silent, TransientError } from 'pubsub-guarantees';
import type { ClaimStore } from 'pubsub-guarantees/dedup';
import { memoryLatest } from 'pubsub-guarantees/policies';
import { deliver, settle } from 'pubsub-guarantees/receive';
import { memoryClaims, memoryStreams } from 'pubsub-guarantees/testing';
import { virtualClock } from 'pubsub-guarantees/testing';
import { readConfig } from '../config/index.ts';
import { createPipeline } from '../pipelines.ts';

const BASE = {
  GOOGLE_CLOUD_PROJECT: 'p',
  TARGET_TOPIC: 'out',
  DEAD_LETTER_TOPIC: 'dead-letters',
  SOURCE_TOPIC: 'source',
  DELAY_QUEUE: 'later',
  TASKS_LOCATION: 'us-central1',
};
const OUT = 'projects/p/topics/out';
const DEAD = 'projects/p/topics/dead-letters';

type Environment = Readonly<Record<string, string>>;

async function setUp(
  target: 'dedup' | 'pipeline',
  environment: Environment,
  claims?: ClaimStore,
  isPublished = true,
) {
  const clock = virtualClock();
  const published: OutgoingMessage[] = [];
  const { handler } = await createPipeline(readConfig({ ...BASE, ...environment }, target), {
    clock,
    log: silent,
    publisher: {
      async publish(message) {
        if (!isPublished) throw new TransientError('DOWN', 'no answer');
        published.push(message);
        return '1';
      },
    },
    claims: claims ?? memoryClaims({ clock }),
    tasks: { overheadBytes: 0, create: () => Promise.reject(new Error('no task is expected')) },
    streams: memoryStreams({ clock }),
    versions: memoryLatest({ clock }),
    ledger: undefined,
    payloads: undefined,
    subscriptionWindows: async () => undefined,
  });
  const send = async (id: string, text: string, dedupId = 'order-7', ageMs = 0): Promise<'ack' | 'nack'> => {
    const message: Message = {
      id,
      data: Buffer.from(text),
      attributes: { dedupId },
      publishTime: new Date(clock.now() - ageMs),
      subscription: 'projects/p/subscriptions/in',
    };
    const options = { consumer: 'c', clock, log: silent, handlerTimeout: '60s' } as const;
    return settle(await clock.until(deliver(handler, message, options)));
  };
  const topics = (): string[] => published.map(({ topic }) => topic);
  return { send, published, topics };
}

test('onExpired "ack" drops an old message, although a function gets no delivery count', async () => {
  const { send, topics } = await setUp('dedup', { EXPIRE_AFTER: '10m', EXPIRE_ON_EXPIRED: 'ack' });
  assert.deepEqual([await send('17', 'A', 'order-7', 3_600_000), topics()], ['ack', []]);
});

for (const target of ['dedup', 'pipeline'] as const) {
  test(`${target}: a reused dedupId with different data is dead-lettered with both message IDs`, async () => {
    const { send, published, topics } = await setUp(target, {});
    assert.deepEqual([await send('17', 'A'), await send('18', 'B')], ['ack', 'ack']);
    assert.deepEqual(topics(), [OUT, DEAD]);
    const { deadLetterReason, deadLetterError = '' } = published[1]?.attributes ?? {};
    assert.equal(deadLetterReason, 'DEDUP_CONFLICT');
    assert.match(deadLetterError, /Message 18 .* of message 17, but has different data\. /);
    assert.match(
      deadLetterError,
      /different data\. If these are different events, give each its own dedupId/,
    );
    assert.match(deadLetterError, /when it retries, set DEDUP_ON_CONFLICT or onConflict to ack/);
    // Desk derives a group's ID from this text, so another sentence would break a saved `--group`.
    assert.match(deadLetterError, /which drops such a message\.$/);
  });

  test(`${target}: a conflict mentions field order only if the data is a JSON object`, async () => {
    const { send, published } = await setUp(target, {});
    for (const [id, text] of ['A', ' {"a":1}', 'paid', '{paid}', '[1]', '7', ''].entries())
      await send(String(id), text);
    const hasAdvice = published
      .slice(1)
      .map(({ attributes }) => /Field order/.test(attributes['deadLetterError'] ?? ''));
    assert.deepEqual(hasAdvice, [true, false, false, false, false, false]);
  });

  test(`${target}: a conflict reads only the start of the data to choose its advice`, async () => {
    const { send, published } = await setUp(target, {});
    await send('1', 'A');
    await send('2', `{"rows":[${'1,'.repeat(1_000)} this end is not JSON`);
    assert.match(published[1]?.attributes['deadLetterError'] ?? '', /Field order/);
  });

  test(`${target}: DEDUP_ON_CONFLICT=ack drops a conflicting message, and process forwards it`, async () => {
    const dropping = await setUp(target, { DEDUP_ON_CONFLICT: 'ack' });
    assert.deepEqual([await dropping.send('17', 'A'), await dropping.send('18', 'B')], ['ack', 'ack']);
    assert.deepEqual(dropping.topics(), [OUT]);
    const processing = await setUp(target, { DEDUP_ON_CONFLICT: 'process' });
    assert.deepEqual([await processing.send('17', 'A'), await processing.send('18', 'B')], ['ack', 'ack']);
    assert.deepEqual(processing.topics(), [OUT, OUT]);
  });

  test(`${target}: if the claim store is down, messages are nacked unless DEDUP_ON_STORE_UNAVAILABLE=process`, async () => {
    const down = (): Promise<never> => Promise.reject(new TransientError('STORE_UNAVAILABLE', 'down'));
    const store: ClaimStore = { claim: down, renew: down, complete: down, release: down };
    const waiting = await setUp(target, {}, store);
    assert.equal(await waiting.send('17', 'A'), 'nack');
    assert.deepEqual(waiting.topics(), []);
    const going = await setUp(target, { DEDUP_ON_STORE_UNAVAILABLE: 'process' }, store);
    assert.equal(await going.send('17', 'A'), 'ack');
    assert.deepEqual(going.topics(), [OUT]);
  });
}

test('a message with a conflicting dedupId is nacked if its dead letter cannot be published', async () => {
  const clock = virtualClock();
  const claims = memoryClaims({ clock });
  const first = await setUp('dedup', {}, claims);
  assert.equal(await first.send('17', 'A'), 'ack');
  const { send } = await setUp('dedup', {}, claims, false);
  assert.equal(await send('18', 'B'), 'nack');
});

test('with LATEST_KEY, the dedup function drops a version that arrives after a newer version', async () => {
  const { send, published } = await setUp('dedup', {
    LATEST_KEY: 'body:/id',
    LATEST_VERSION: 'body:/version',
  });
  for (const version of '213')
    assert.equal(await send(version, `{"id":"a","version":${version}}`, version), 'ack');
  assert.deepEqual(
    published.map(({ topic, attributes }) => [topic, attributes['dedupId']]),
    [
      [OUT, '2'],
      [OUT, '3'],
    ],
  );
});
