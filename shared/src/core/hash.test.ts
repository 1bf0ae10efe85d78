import assert from 'node:assert/strict';
import test from 'node:test';
import { hashOf } from './hash.ts';

test('B08: hashOf gives different hashes for different splits of the same text', () => {
  const names = [
    hashOf('a:b', 'c'),
    hashOf('a', 'b:c'),
    hashOf('a:bc'),
    hashOf('a', 'b', 'c'),
    hashOf('', 'abc'),
    hashOf('abc', ''),
    hashOf('abc'),
    hashOf('1:a'),
    hashOf(),
  ];
  assert.equal(new Set(names).size, names.length);
});

test('hashOf returns 43 characters that are valid in Firestore IDs and task names', () => {
  for (const part of ['', 'orders/42 ü', '日本 🚀', 'x'.repeat(5_000)]) {
    assert.match(hashOf('consumer', part), /^[A-Za-z0-9_-]{43}$/);
  }
});

test('hashOf treats a string and its UTF-8 bytes as the same part', () => {
  assert.equal(hashOf('Łódź'), hashOf(Buffer.from('Łódź', 'utf8')));
  assert.notEqual(hashOf(new Uint8Array([0xff])), hashOf('\ufffd'));
});

test('hashOf is stable across releases, because stored names depend on it', () => {
  assert.equal(hashOf('a', 'b'), '-s3eer8erFswEnOrLigvebqwEA8FiDOnuL35-AdB4Uk');
});
