import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { jsonPieces, parseLargeJson } from './large-json.ts';
import { runAtOnce } from './steps.ts';

test('the pieces are the text of JSON.stringify', () => {
  fc.assert(
    fc.property(fc.jsonValue(), fc.array(fc.jsonValue()), (value, items) => {
      const text = [...jsonPieces({ value, absent: undefined, items: items.values() })].join('');
      assert.equal(text, `${JSON.stringify({ value, items })}\n`);
    }),
  );
});

test('a piece makes only the items that it holds', () => {
  let made = 0;
  const items = Array.from({ length: 10_000 })
    .values()
    .map(() => String(made++).padEnd(1_024));
  jsonPieces({ lists: [{ items }] }).next();
  assert.ok(made <= 256, `${made} items`);
});

test('pieces end also among items that are passed over', () => {
  const pieces = [...jsonPieces([undefined, 1, ...Array.from({ length: 10_000 }), 2].values())];
  assert.equal(pieces.join(''), '[1,2]\n');
  assert.ok(pieces.length >= 5);
});

test('parsing member by member accepts and refuses what JSON.parse does', () => {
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

test('an error in a member says where in the whole text that member begins', () => {
  assert.throws(() => runAtOnce(parseLargeJson(Buffer.from('[1, 2, 3, {"a" 1}]'), 10)), {
    name: 'SyntaxError',
    message: /^in the value at byte 10: /,
  });
});
