import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findAction, fieldText, inputOf } from './forms.ts';

const skip = findAction('streams skip') ?? assert.fail();

test('a key with quotes or control characters survives a round trip through a form', () => {
  const keys = ['plain', 'a\nb', 'a\r\nb', '\u001b[2J', '"', '"quoted"', '"a\\nb"', '"\\"a\\""', '\u202e'];
  assert.deepEqual(inputOf(skip, { keys: keys.map(fieldText).join('\r\n') }), { keys });
});

test('inputOf keeps the quotes that an operator types around a stream key in a form', () => {
  assert.deepEqual(inputOf(skip, { keys: '"quoted"' }), { keys: ['"quoted"'] });
});
