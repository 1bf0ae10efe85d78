import assert from 'node:assert/strict';
import { test } from 'node:test';
import { actionOf, fieldText, inputOf } from './forms.ts';

const skip = actionOf('streams skip') ?? assert.fail();

test('a key comes back from a form as it was, whatever it contains', () => {
  const keys = ['plain', 'a\nb', 'a\r\nb', '\u001b[2J', '"', '"quoted"', '"a\\nb"', '"\\"a\\""', '\u202e'];
  assert.deepEqual(inputOf(skip, { keys: keys.map(fieldText).join('\r\n') }), { keys });
});

test('quotes that an operator types around a plain key are part of it', () => {
  assert.deepEqual(inputOf(skip, { keys: '"quoted"' }), { keys: ['"quoted"'] });
});
