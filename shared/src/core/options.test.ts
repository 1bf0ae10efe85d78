import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ConfigError } from './errors.ts';
import {
  bytes,
  callable,
  checkOptions,
  duration,
  flag,
  listOf,
  oneOf,
  port,
  required,
  type Shape,
  objectOf,
  signal,
  text,
  integer,
} from './options.ts';
import { formatValue } from './format-value.ts';

type Options = Readonly<{
  lease?: string;
  tries?: number;
  retry?: Readonly<{ min?: string }>;
  topic: string;
}>;
const SHAPE: Shape<Required<Options>> = {
  lease: duration,
  tries: integer(1),
  retry: objectOf<Readonly<{ min: string }>>({ min: duration }),
  topic: required(text),
};
const textFor = (options: unknown): string => {
  try {
    checkOptions<Options>(options, SHAPE);
    return '';
  } catch (error) {
    assert.ok(error instanceof ConfigError && error.code === 'INVALID_OPTION', String(error));
    return error.message;
  }
};

test('checkOptions accepts valid options, and skips absent options unless they are required', () => {
  assert.equal(textFor({ topic: 't', lease: '1s', tries: 3, retry: { min: '1ms' } }), '');
  assert.equal(textFor({ topic: 't', lease: undefined }), '');
  assert.equal(textFor({}), 'topic is undefined. Expected: a non-empty string.');
});

test('checkOptions rejects an unknown name at any depth and suggests the closest name', () => {
  assert.equal(textFor({ topic: 't', leese: '1s' }), 'Unknown option "leese". Did you mean "lease"?');
  assert.equal(textFor({ topic: 't', LEASE: '1s' }), 'Unknown option "LEASE". Did you mean "lease"?');
  assert.equal(
    textFor({ topic: 't', nothingLikeIt: 1 }),
    'Unknown option "nothingLikeIt". Known options: lease, tries, retry, topic.',
  );
  assert.equal(
    textFor({ topic: 't', retry: { mim: '1s' } }),
    'Unknown option "retry.mim". Did you mean "min"?',
  );
  assert.match(textFor(JSON.parse('{"topic":"t","__proto__":1}')), /^Unknown option "__proto__"/);
});

test('the error for an invalid option gives its path, its value and the expected value', () => {
  assert.equal(
    textFor({ topic: 't', lease: 30 }),
    'lease is 30. Expected: a duration such as "30s" (an integer followed by ms, s, m, h or d).',
  );
  assert.equal(textFor({ topic: 't', tries: 1.5 }), 'tries is 1.5. Expected: an integer of 1 or more.');
  assert.equal(textFor({ topic: 't', retry: 5 }), 'retry is 5. Expected: an object with min.');
  assert.equal(textFor('t'), 'options is "t". Expected: an object with lease, tries, retry, topic.');
  assert.equal(
    textFor([]),
    'options is an array of length 0. Expected: an object with lease, tries, retry, topic.',
  );
});

test('each option check accepts its own type and rejects the other types', () => {
  const { signal: aborting } = new AbortController();
  const good = [
    [callable, () => 1],
    [flag, false],
    [text, 'x'],
    [oneOf('a', 'b'), 'b'],
    [integer(0, 5), 5],
    [bytes, Buffer.alloc(0)],
    [signal, aborting],
    [listOf(text), ['a']],
    [port(['end'], 'a thing'), { end() {} }],
  ] as const;
  for (const [check, value] of good) {
    check('x', value);
    for (const [other, wrong] of good) {
      // The sample value for `oneOf` also passes the `text` check, so skip the comparison if both samples are strings.
      if (other === check || (typeof wrong === 'string' && typeof value === 'string')) continue;
      assert.throws(() => check('x', wrong), {
        name: 'ConfigError',
        message: /^x(\[0\])? is .*\. Expected: /,
      });
    }
  }
  assert.throws(() => integer(0, 5)('x', 6), { message: 'x is 6. Expected: an integer from 0 to 5.' });
  assert.throws(() => listOf(text)('x', ['a', 1]), { message: 'x[1] is 1. Expected: a non-empty string.' });
});

test("a value in an error message is shortened, and an object's contents are never shown", () => {
  class Client {
    readonly password = 'secret';
  }
  const shown = [
    undefined,
    null,
    5,
    true,
    5n,
    Symbol('s'),
    () => 1,
    {},
    [1, 2],
    new Client(),
    Object.create(null),
  ];
  assert.deepEqual(shown.map(formatValue), [
    'undefined',
    'null',
    '5',
    'true',
    'a bigint',
    'a symbol',
    'a function',
    'an object',
    'an array of length 2',
    'an instance of Client',
    'an object',
  ]);
  assert.equal(formatValue('x'.repeat(100)), `"${'x'.repeat(60)}…"`);
});
