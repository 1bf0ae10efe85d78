/** A handler that changes its message in place, on virtual time. Each attempt must receive the published message. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import type { AppMessage } from '#shared/app/subscribe.ts';
import { deploy, type DeploymentOptions } from '../backlog/deployment.ts';

type Route = Partial<Pick<DeploymentOptions, 'entry' | 'isPushed' | 'options'>>;

const BATCH = { maxMessages: 2, maxWait: '1s' } as const;
const ROUTES: Readonly<Record<string, Route>> = {
  'a retry schedule': { entry: { once: true, retry: { after: ['1m'] } } },
  'push with later': { isPushed: true, entry: { later: true } },
  'a stream': { entry: { inOrder: true } },
  'the inbox': { entry: { inbox: true, retry: { after: ['1m'] } } },
  'a batch': { entry: { retry: { after: ['1m'] } }, options: { batch: BATCH } },
};

for (const [name, route] of Object.entries(ROUTES)) {
  for (const size of [1, 20_000]) {
    test(`with ${name}, a retry has the original attributes and its ${size} original bytes`, async () => {
      const seen: unknown[] = [];
      const handle = (input: AppMessage | readonly AppMessage[]): void => {
        const [message] = [input].flat() as [AppMessage];
        const before = message.text();
        message.data.fill('b');
        seen.push([message.attributes['tenant'], before[0], message.text()[0]]);
        Reflect.deleteProperty(message.attributes, 'tenant');
        if (seen.length === 1) throw new Error('The webhook is down.');
      };
      const { clock, publish } = deploy({ entry: {}, isPushed: false, ...route, handler: () => handle });
      const place = name === 'a stream' && { sequenceKey: 'a', sequence: '1' };
      publish('a'.repeat(size), { tenant: 'acme', ...place });
      await clock.advance(300_000);
      assert.deepEqual(seen, [
        ['acme', 'a', 'b'],
        ['acme', 'a', 'b'],
      ]);
    });
  }
}

test('each part of a split batch has the original body, bytes and attributes', async () => {
  const seen: unknown[] = [];
  const handle = (messages: readonly AppMessage<{ euros: number }>[]): void => {
    for (const { body, data, attributes } of messages) {
      seen.push([body.euros, String(data), attributes['tenant']]);
      body.euros *= 100;
      data.fill(0);
      Reflect.deleteProperty(attributes, 'tenant');
    }
    if (messages.length > 1) throw new Error('One row is invalid.');
  };
  const options = { batch: BATCH, schema: z.object({ euros: z.number() }) } as never;
  const { clock, publish } = deploy({ entry: {}, isPushed: false, options, handler: () => handle as never });
  for (let count = 0; count < 2; count += 1) publish('{"euros":5}', { tenant: 'acme' });
  await clock.advance(5_000);
  assert.deepEqual(
    seen,
    Array.from({ length: 4 }, () => [5, '{"euros":5}', 'acme']),
  );
});
