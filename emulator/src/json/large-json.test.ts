import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { jsonPieces, parseLargeJson } from './large-json.ts';
import { runAtOnce } from '../collections/steps.ts';

test('the chunks from jsonPieces concatenate to the output of JSON.stringify', () => {
  fc.assert(
    fc.property(fc.jsonValue(), fc.array(fc.jsonValue()), (value, items) => {
      const text = [...jsonPieces({ value, absent: undefined, items: items.values() })].join('');
      assert.equal(text, `${JSON.stringify({ value, items })}\n`);
    }),
  );
});

test('jsonPieces reads only as many iterator items as the current chunk needs', () => {
  let made = 0;
  const items = Array.from({ length: 10_000 })
    .values()
    .map(() => String(made++).padEnd(1_024));
  jsonPieces({ lists: [{ items }] }).next();
  assert.ok(made <= 256, `${made} items`);
});

test('jsonPieces keeps yielding chunks while it skips a long run of undefined items', () => {
  const pieces = [...jsonPieces([undefined, 1, ...Array.from({ length: 10_000 }), 2].values())];
  assert.equal(pieces.join(''), '[1,2]\n');
  assert.ok(pieces.length >= 5);
});

test('parseLargeJson accepts and rejects the same inputs as JSON.parse', () => {
  const outcome = (parse: () => unknown): unknown => {
    try {
      return parse();
    } catch (error) {
      return (error as Error).constructor;
    }
  };
  const damage = fc.constantFrom('', '"', '\\', ',', ':', '[', ']', '{', '}', ' ');
  fc.assert(
    fc.property(fc.jsonValue(), fc.nat(1), fc.nat(), fc.nat(1), damage, (value, indent, place, cut, put) => {
      const text = JSON.stringify(value, undefined, indent);
      const at = place % text.length;
      for (const each of [text, text.slice(0, at) + put + text.slice(at + cut)]) {
        assert.deepEqual(
          outcome(() => runAtOnce(parseLargeJson(Buffer.from(each), place % 8))),
          outcome(() => JSON.parse(each)),
        );
      }
    }),
    { numRuns: 500 },
  );
});

test('a syntax error from parseLargeJson gives the byte offset of the invalid value', () => {
  assert.throws(() => runAtOnce(parseLargeJson(Buffer.from('[1, 2, 3, {"a" 1}]'), 10)), {
    name: 'SyntaxError',
    message: /^in the value at byte 10: /,
  });
});
