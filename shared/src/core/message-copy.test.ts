import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { toHandler } from '../app/subscribe.ts';
import { deadLettering } from '../dead-letter/dead-lettering.ts';
import { aContext, aMessage } from '../fixtures/deliveries.ts';
import { guarded } from '../guarded.ts';
import { forward } from '../publish/forward.ts';
import { memoryPublisher, virtualClock } from '../testing/index.ts';
import { compose } from './compose.ts';
import type { Handler, Middleware } from './handler.ts';
import { copyMessage, peekData } from './message-copy.ts';
import { ack, deadLetter } from './outcome.ts';

const LARGE_TEXT = JSON.stringify('x'.repeat(20_000));
const context = aContext(virtualClock());

const changeAndReject: Handler = async ({ data, attributes, publishTime }) => {
  data.fill(0);
  Reflect.deleteProperty(attributes, 'tenant');
  publishTime.setTime(0);
  return deadLetter(new Error('The meter is not registered.'));
};

test('a dead letter has the original bytes, attributes and publish time', async () => {
  const publisher = memoryPublisher();
  const options = { publisher, deadLetterTopic: 'dead' };
  for (const handler of [
    guarded(changeAndReject, options),
    guarded({ schema: z.string(), handle: changeAndReject }, options),
    compose(changeAndReject, [deadLettering(publisher, 'dead')]),
  ]) {
    for (const text of ['"x"', LARGE_TEXT]) {
      await handler(aMessage('1', { text, attributes: { tenant: 'acme' } }), context);
      const { data, attributes = {} } = publisher.published.at(-1) ?? {};
      assert.equal(String(data), text);
      assert.equal(attributes['tenant'], 'acme');
      assert.equal(attributes['originPublishTime'], '2030-01-01T00:00:00.000Z');
    }
  }
});

test('large data is not copied for a handler that reads only its body', async () => {
  const message = aMessage('1', { text: LARGE_TEXT });
  let data: Buffer | undefined;
  const handle: Handler = async (copy) => ((data = peekData(copy)), ack());
  await guarded({ schema: z.string(), handle }, { publisher: memoryPublisher(), deadLetterTopic: 'dead' })(
    message,
    context,
  );
  assert.ok(data === message.data);
});

test('forward passes the data to its publisher without a copy', async () => {
  const message = aMessage('1', { text: LARGE_TEXT });
  let data: Uint8Array | undefined;
  const publisher = { publish: async (sent: { data: Uint8Array }) => (({ data } = sent), '1') };
  await guarded(forward('out'), { publisher, deadLetterTopic: 'dead' })(message, context);
  assert.ok(data === message.data);
});

test('the data of a large copy can be spread, compared and replaced', () => {
  const message = aMessage('1', { text: LARGE_TEXT });
  const copy = copyMessage(message);
  assert.deepEqual(copy, message);
  assert.deepEqual({ ...copy }, message);
  Object.assign(copy, { data: Buffer.from('other') });
  assert.equal(String(copyMessage(copy).data), 'other');
});

test('a handler keeps the methods and inherited fields that its middleware gave the message', async () => {
  const addTenant: Middleware = (next) => (message, innerContext) =>
    next(Object.create({ ...message, tenant: () => 'acme' }), innerContext);
  for (const text of ['"x"', LARGE_TEXT]) {
    let seen: unknown;
    const handle: Handler = async (message) => ((seen = [message.id, message.tenant()]), ack());
    await compose(handle, [addTenant])(aMessage('1', { text }), context);
    assert.deepEqual(seen, ['1', 'acme']);
  }
});

test("an app's handler keeps ownAttributes if it is composed with middleware", async () => {
  for (const text of ['"x"', LARGE_TEXT]) {
    let seen: unknown;
    const handle: Handler = async (message) => ((seen = message.ownAttributes), ack());
    const handler = toHandler(compose(handle, [(next) => next]), undefined);
    await handler(aMessage('1', { text, attributes: { tenant: 'acme' } }), context);
    assert.deepEqual(seen, { tenant: 'acme' });
  }
});

test('the copy of a frozen message accepts a new body', () => {
  const message = Object.freeze({ ...aMessage('1', { text: LARGE_TEXT }), body: 'old' });
  assert.equal(Object.assign(copyMessage(message), { body: 'new' }).body, 'new');
});
