import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hashOf } from '../core/hash.ts';
import { classifyRepeat } from './classify-repeat.ts';

test('a hash matches its shortened form', () => {
  const hash = hashOf(Buffer.from('a'));
  assert.equal(classifyRepeat(hash, hash.slice(0, 12)), 'duplicate');
  assert.equal(classifyRepeat(hashOf(Buffer.from('b')), hash.slice(0, 12)), 'conflict');
});

test('any other fingerprint conflicts with its own beginning', () => {
  for (const recorded of ['', 'v1', 'amount=10000'])
    assert.equal(classifyRepeat(`${recorded}0`, recorded), 'conflict', recorded);
});
