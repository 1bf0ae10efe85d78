import assert from 'node:assert/strict';
import { test } from 'node:test';
import { avro } from './avro.ts';

const judge = (type: object, hex: string): string | undefined =>
  avro.parse(JSON.stringify(type)).violation('BINARY', Buffer.from(hex.replaceAll(' ', ''), 'hex'));

test('Avro validation rejects a truncated array or map that declares two billion items', () => {
  assert.equal(judge({ type: 'array', items: 'long' }, 'feffffff0f'), 'truncated buffer');
  assert.equal(judge({ type: 'map', values: 'null' }, 'feffffff0f'), 'truncated buffer');
  assert.equal(judge({ type: 'array', items: 'null' }, 'feffffff0f00'), undefined);
});

test('Avro binary validation accepts nested maps and arrays and rejects an invalid union index', () => {
  const type = { type: 'map', values: { type: 'array', items: ['null', 'int'] } };
  assert.equal(judge(type, '020261 0200 01040206 0000'), undefined);
  assert.equal(judge(type, '020261 0204 0000'), 'invalid union index: 2');
});
