import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { type BodySchema, withBody } from './body-schema.ts';
import type { Context } from './core/handler.ts';
import { ack } from './core/outcome.ts';

async function bodyOf(schema: BodySchema<unknown>, json: string): Promise<unknown> {
  let seen: unknown;
  const handler = withBody(schema, async ({ body }) => {
    seen = body;
    return ack();
  });
  await handler(
    { id: '1', data: Buffer.from(json), attributes: {}, publishTime: new Date(0) },
    {} as Context,
  );
  return seen;
}

test('a 64-bit integer is exact, ignored or rejected as the schema says, and never rounded', async () => {
  const json = '{"id":9007199254740993,"count":2}';
  assert.deepEqual(await bodyOf(z.object({ id: z.bigint() }), json), { id: 9007199254740993n });
  assert.deepEqual(await bodyOf(z.object({ count: z.number() }), json), { count: 2 });
  await assert.rejects(bodyOf(z.object({ id: z.number() }), json), { code: 'INVALID_DATA', message: /id: / });
});

test('deeply nested data is rejected before it reaches the schema', async () => {
  await assert.rejects(bodyOf(z.json(), '['.repeat(100_000) + ']'.repeat(100_000)), {
    code: 'INVALID_DATA',
    message: /nested more than 1000 levels deep/,
  });
});
