import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type } from 'arktype';
import * as v from 'valibot';
import { z } from 'zod';
import type { BodySchema } from '../body-schema.ts';
import { silent } from '../core/log.ts';
import { jsonOf } from '../sagas/json.ts';
import { checkOutgoingBody } from './outgoing-body.ts';

type Case = readonly [schema: BodySchema<unknown>, body: unknown];

function check(schema: BodySchema<unknown>, body: unknown): Promise<void> {
  const data = body instanceof Uint8Array ? body : Buffer.from(jsonOf('body', body));
  return checkOutgoingBody(schema, { destination: 'the topic "users"', body, data }, silent);
}

const User = z.object({ id: z.number() });
const row = { id: 1, hash: 'not-a-real-hash' };
const Renamed = z.object({ user_row: User }).transform((body) => ({ user: body.user_row }));
const deleteHash = (body: unknown): unknown => (Reflect.deleteProperty(body as object, 'hash'), body);

const UNDECLARED: Readonly<Record<string, readonly [...Case, path: string]>> = {
  'with zod': [User, row, 'hash'],
  'with valibot': [v.object({ id: v.number() }), row, 'hash'],
  'with arktype': [type({ '+': 'delete', id: 'number' }), row, 'hash'],
  'with an asynchronous schema': [User.refine(async () => true), row, 'hash'],
  'that is empty': [User, { id: 1, isAdmin: false }, 'isAdmin'],
  'in a list': [z.array(User), [{ id: 1 }, row], '1.hash'],
  'in a record': [z.record(z.string(), User), { ann: row }, 'ann.hash'],
  'in a renamed object': [Renamed, { user_row: row }, 'user_row.hash'],
  'in an object without declared fields': [z.object({}), { hash: 'x' }, 'hash'],
  "in an ORM's model": [User, { toJSON: () => row }, 'hash'],
  'if the output is no object': [User.transform(({ id }) => id), row, 'hash'],
  'beside a generated default': [User.extend({ at: z.number().default(Math.random) }), row, 'hash'],
  'beside a 64-bit ID': [z.object({ id: z.bigint() }), { ...row, id: 820982911946154500n }, 'hash'],
  'after a copy of the body': [z.preprocess((body) => ({ ...(body as object) }), User), row, 'hash'],
  'that the schema deletes in place': [z.preprocess(deleteHash, User), row, 'hash'],
};

for (const [name, [schema, body, path]] of Object.entries(UNDECLARED)) {
  test(`rejects an undeclared field ${name}`, async () => {
    await assert.rejects(check(schema, body), {
      code: 'INVALID_DATA',
      message: `The message data is invalid: ${path} is not in the schema of the topic "users", so it must not be sent. Remove the field from the body, or declare it.`,
    });
  });
}

const dropAll = (schema: z.ZodType): BodySchema<unknown> => schema.transform(() => ({}));
const Prices = z.record(z.string(), z.unknown());

const DECLARED: Readonly<Record<string, Case>> = {
  'a renamed field': [Renamed, { user_row: { id: 1 } }],
  'a dropped field that equals its default': [dropAll(z.object({ a: z.string().default('x') })), { a: 'x' }],
  'a dropped field of any type': [dropAll(z.object({ meta: z.unknown() })), { meta: { a: 1 } }],
  'a dropped field of a strict object': [dropAll(z.strictObject({ a: z.coerce.boolean() })), { a: true }],
  'a dropped field with valibot': [
    v.pipe(
      v.object({ a: v.optional(v.number(), 20) }),
      v.transform(() => ({})),
    ),
    { a: 20 },
  ],
  // The next two schemas have no JSON Schema, and return the same output without the field or with an invalid value.
  'a dropped optional field of any type with valibot': [
    v.pipe(
      v.object({ id: v.number(), hash: v.optional(v.unknown()) }),
      v.transform(({ id }) => ({ id })),
    ),
    row,
  ],
  'a renamed field that equals its fallback with valibot': [
    v.pipe(
      v.object({ plan_name: v.fallback(v.picklist(['free', 'paid']), 'free') }),
      v.transform((body) => ({ plan: body.plan_name })),
    ),
    { plan_name: 'free' },
  ],
  'a dropped field with arktype': [type({ '+': 'delete', a: 'number' }).pipe(() => ({})), { a: 1 }],
  'an object that is moved unread': [z.unknown().transform((body) => ({ body })), row],
  'a record that becomes a Map': [Prices.transform((all) => new Map(Object.entries(all))), { tea: 3 }],
  'a record of which only the keys count': [Prices.transform((all) => Object.keys(all)), { tea: 3 }],
  'a schema that clones its input': [
    z.preprocess((body) => structuredClone(body), Renamed),
    { user_row: { id: 1 } },
  ],
  'any field of a loose object': [User.loose(), row],
  'any field of forwarded bytes': [User, Buffer.from(JSON.stringify(row))],
};

for (const [name, [schema, body]] of Object.entries(DECLARED))
  test(`accepts ${name}`, () => check(schema, body));

test('the schema runs once if it keeps every field, and twice if it renames the fields of a long list', async () => {
  const countRuns = async (item: z.ZodType): Promise<number> => {
    let runs = 0;
    await check(
      z.array(item).refine(() => (runs += 1)),
      Array.from({ length: 100 }, () => ({ id: 1 })),
    );
    return runs;
  };
  assert.equal(await countRuns(User), 1);
  assert.equal(await countRuns(User.transform(({ id }) => ({ key: id }))), 2);
});

test('concurrent checks end in the order of their calls, whichever fields the schema drops', async () => {
  const schema = z.object({ note: z.string().optional(), prices: Prices.transform(Object.keys).optional() });
  const withoutNote = schema.transform(({ prices }) => ({ prices }));
  const bodies = [{ prices: { tea: 3 } }, { note: 'a' }, {}];
  const ended: unknown[] = [];
  await Promise.all(bodies.map((body) => check(withoutNote, body).then(() => ended.push(body))));
  assert.deepEqual(ended, bodies);
});
