import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { type BodySchema, parseBody, validateBody, withBody } from './body-schema.ts';
import type { Context } from './core/handler.ts';
import { silent } from './core/log.ts';
import { ack } from './core/outcome.ts';
import { jsonOf } from './sagas/json.ts';

async function bodyOf(schema: BodySchema<unknown>, json: string): Promise<unknown> {
  let seen: unknown;
  const handler = withBody(schema, async ({ body }) => {
    seen = body;
    return ack();
  });
  await handler({ id: '1', data: Buffer.from(json), attributes: {}, publishTime: new Date(0) }, {
    log: silent,
  } as Context);
  return seen;
}

test('a 64-bit integer is kept exact, ignored or rejected, depending on the schema', async () => {
  const json = '{"id":9007199254740993,"count":2}';
  assert.deepEqual(await bodyOf(z.object({ id: z.bigint() }), json), { id: 9007199254740993n });
  assert.deepEqual(await bodyOf(z.object({ count: z.number() }), json), { count: 2 });
  await assert.rejects(validateBody(z.object({ id: z.number() }), Buffer.from(json)), {
    code: 'INVALID_DATA',
    message: /id: /,
  });
});

test('deeply nested data is rejected before it reaches the schema', async () => {
  await assert.rejects(bodyOf(z.json(), '['.repeat(100_000) + ']'.repeat(100_000)), {
    code: 'INVALID_DATA',
    message: /nested more than 1000 levels deep/,
  });
});

test("validateBody passes a large integer as a bigint or a number, whichever the schema's field accepts", async () => {
  const digits = '820982911946154500';
  const fields = [
    [z.coerce.bigint(), BigInt(digits)],
    [z.coerce.bigint().transform(String), digits],
    [z.number(), Number(digits)],
    [z.number().transform(String), digits],
    [z.unknown(), Number(digits)],
    [z.bigint(), BigInt(digits)],
  ] as const;
  for (const [schema, expected] of fields) {
    assert.equal(await validateBody<unknown>(schema, Buffer.from(digits)), expected);
    const both = z.object({ ids: z.array(z.coerce.bigint()), other: schema });
    const body = await validateBody(both, Buffer.from(`{"ids":[${digits}],"other":${digits}}`));
    assert.deepEqual(body, { ids: [BigInt(digits)], other: expected });
  }
  assert.equal(
    await bodyOf(
      z.any().transform((n) => `${n / 1e18}`),
      '2000000000000000000',
    ),
    '2',
  );
  assert.equal(parseBody(Buffer.from(digits)), Number(digits));
});

test('withBody rejects an integer that the schema would round, and names the remedy', async () => {
  const json = '{"id":9007199254740993}';
  await assert.rejects(bodyOf(z.object({ id: z.number() }), json), {
    code: 'INVALID_DATA',
    message: /id: .*z\.coerce\.bigint\(\)/,
  });
  assert.deepEqual(await bodyOf(z.object({ id: z.coerce.bigint() }), json), { id: 9007199254740993n });
});

test('parsing and re-encoding a body preserves the digits of large integers', () => {
  const json = '{"ids":[9007199254740993,820982911946154500,-18446744073709551615]}';
  assert.equal(jsonOf('body', parseBody(Buffer.from(json))), json);
});
