import assert from 'node:assert/strict';
import { test } from 'node:test';
import { avro } from './avro.ts';

const judge = (type: object, hex: string): string | undefined =>
  avro.parse(JSON.stringify(type)).violation('BINARY', Buffer.from(hex.replaceAll(' ', ''), 'hex'));

test('a block that claims two billion items is validated only against the bytes that are present', () => {
  assert.equal(judge({ type: 'array', items: 'long' }, 'feffffff0f'), 'truncated buffer');
  assert.equal(judge({ type: 'map', values: 'null' }, 'feffffff0f'), 'truncated buffer');
  assert.equal(judge({ type: 'array', items: 'null' }, 'feffffff0f00'), undefined);
});

test('binary validation reads blocks with and without a size and checks union indexes', () => {
  const type = { type: 'map', values: { type: 'array', items: ['null', 'int'] } };
  assert.equal(judge(type, '020261 0200 01040206 0000'), undefined);
  assert.equal(judge(type, '020261 0204 0000'), 'invalid union index: 2');
});
