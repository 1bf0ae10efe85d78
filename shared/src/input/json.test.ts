import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { checkJsonDepth, decodeJson, encodeJson, MAX_JSON_DEPTH } from './json.ts';

const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth);

test('encodeJson rejects a value that JSON would change, and gives its path', () => {
  const circle: Record<string, unknown> = {};
  circle['self'] = circle;
  const cases: readonly (readonly [unknown, string])[] = [
    [new Map([[1, 2]]), ' is a Map'],
    [new Set(), ' is a Set'],
    [NaN, ' is NaN'],
    [-Infinity, ' is -Infinity'],
    [1n, ' is a bigint'],
    [undefined, ' is undefined'],
    [() => 1, ' is a function'],
    [new Date(NaN), ' is an invalid Date'],
    [Object.assign(new Error('x'), { code: 1 }), ' is an Error'],
    [/x/, ' is a RegExp'],
    [Promise.resolve(), ' is a Promise'],
    [new Uint8Array(1), ' is a Uint8Array'],
    [new URLSearchParams('a=1'), ' is a URLSearchParams'],
    [{ toJSON: () => ({ n: NaN }) }, '.n is NaN'],
    [circle, '.self is a circular reference'],
  ];
  for (const [value, problem] of cases) {
    assert.throws(() => encodeJson({ before: { a: [1] }, 'line items': [{}, value] }, 'payload'), {
      message: `payload["line items"][1]${problem}, which JSON cannot represent`,
    });
  }
  assert.throws(() => encodeJson(undefined, 'payload'), /payload is undefined/);
});

test('encodeJson matches JSON.stringify for every value that it accepts', () => {
  const shared = { a: 1 };
  const instance = new (class {
    id = 1;
  })();
  const value = {
    at: new Date(0),
    gone: undefined,
    twice: [shared, shared],
    instance,
    bytes: Buffer.from('x'),
  };
  assert.equal(encodeJson(value, 'payload'), JSON.stringify(value));
  fc.assert(
    fc.property(fc.jsonValue(), (json) => {
      const text = encodeJson(json, 'payload');
      assert.equal(text, JSON.stringify(json));
      assert.deepEqual(decodeJson(text, 'payload'), JSON.parse(text));
    }),
  );
});

test('encodeJson and decodeJson accept nesting up to the depth limit and reject deeper nesting', () => {
  assert.equal(encodeJson(decodeJson(nested(MAX_JSON_DEPTH), 'x'), 'x'), nested(MAX_JSON_DEPTH));
  for (const text of [nested(MAX_JSON_DEPTH + 1), nested(100_000)]) {
    const message = 'x is nested more than 1000 levels deep';
    assert.throws(() => decodeJson(Buffer.from(text), 'x'), { message });
    assert.throws(() => encodeJson(JSON.parse(text), 'x'), { message });
  }
  checkJsonDepth(JSON.stringify([`\\"${nested(5)}`]), 'x', 1);
});

test('decodeJson never rounds an integer', () => {
  assert.throws(() => decodeJson('{"id":9007199254740993}', 'x'), /integer at "id" beyond 2\^53/);
  assert.throws(() => decodeJson('[1e999]', 'x'), /too large/);
  assert.deepEqual(decodeJson('[-9007199254740993, 9007199254740991]', 'x', BigInt), [
    -9007199254740993n,
    9007199254740991,
  ]);
  assert.throws(() => decodeJson(Buffer.from([0x22, 0xe9, 0x22]), 'x'), /x is not UTF-8/);
});
