/** An app rejects a copy of `message.attributes`, and keeps the mark that detects it out of every published message. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { composeMessage } from '#shared/app/publish.ts';
import { silent } from '#shared/core/log.ts';
import { ack, retry } from '#shared/core/outcome.ts';
import { RECEIVED_MARK } from '#shared/core/own-attributes.ts';
import { toHandler } from '#shared/app/subscribe.ts';
import { retryLater } from '#shared/delay/index.ts';
import { guarded } from '#shared/guarded.ts';
import { forward } from '#shared/publish/forward.ts';
import { Consumer } from './consumer.ts';

function setUp(handle) {
  const consumer = new Consumer();
  const { base, queue, queued, clock, publisher } = consumer;
  const publish = async (attributes) =>
    publisher.publish(await composeMessage('out', 'x', { attributes }, clock, silent));
  const handler = guarded(
    toHandler((message, context) => handle(message, publish, context), undefined),
    { ...base, retryLater: retryLater(queue, queued) },
  );
  return { consumer, handler, published: publisher.published };
}

const COPIES = {
  'the same object': (attributes) => attributes,
  'a spread': (attributes) => ({ ...attributes, warehouse: 'north' }),
  'a filtered copy': (attributes) =>
    Object.fromEntries(Object.entries(attributes).filter(([name]) => !name.startsWith('goog'))),
  'a JSON copy': (attributes) => JSON.parse(JSON.stringify(attributes)),
};
const ROUTES = {
  publishing: (attributes, publish) => publish(attributes),
  returning: (attributes) => ack('handled', [{ topic: 'out', data: Buffer.from('x'), attributes }]),
};

for (const [route, send] of Object.entries(ROUTES)) {
  for (const [name, copy] of Object.entries(COPIES)) {
    test(`${route} ${name} dead-letters a first delivery without attributes, and names the remedy`, async () => {
      const { consumer, handler, published } = setUp((message, publish) =>
        send(copy(message.attributes), publish),
      );
      await consumer.deliver(handler, 'x');
      assert.deepEqual(
        published.map(({ topic, attributes }) => [topic, attributes['deadLetterReason']]),
        [['dead', 'INVALID_OPTION']],
      );
      assert.match(published[0].attributes['deadLetterError'], /Pass message\.ownAttributes/);
      assert.equal(RECEIVED_MARK in published[0].attributes, false);
    });
  }
}

test('ownAttributes can be published, even if another client has passed the mark on', async () => {
  const { consumer, handler, published } = setUp((message, publish) => publish(message.ownAttributes));
  await consumer.deliver(handler, 'x', { tenant: 'acme', dedupId: 'order-17', [RECEIVED_MARK]: 'true' });
  assert.deepEqual(
    published.map(({ attributes }) => attributes),
    [{ tenant: 'acme' }],
  );
});

test('the mark takes no room in a full message that is retried and then forwarded', async () => {
  const full = Object.fromEntries(Array.from({ length: 97 }, (_, index) => [`own${index}`, 'x']));
  let runs = 0;
  const { consumer, handler, published } = setUp((message, _publish, context) =>
    (runs += 1) === 1 ? retry(new Error('busy'), '1s') : forward('out')(message, context),
  );
  await consumer.deliver(handler, 'x', full);
  await consumer.wait(handler, 2);
  const [{ topic, attributes }] = published;
  assert.deepEqual([topic, 'own96' in attributes, RECEIVED_MARK in attributes], ['out', true, false]);
});
