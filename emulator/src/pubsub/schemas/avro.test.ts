import assert from 'node:assert/strict';
import { test } from 'node:test';
import { avro } from './avro.ts';
import type { Encoding } from './language.ts';

const record = (...fields: readonly object[]): string =>
  JSON.stringify({ type: 'record', name: 'R', namespace: 'ns', fields });

const ALL = record(
  { name: 'text', type: 'string' },
  { name: 'maybe', type: ['null', 'int', { type: 'record', name: 'In', fields: [] }], default: null },
  { name: 'big', type: 'long' },
  { name: 'kind', type: { type: 'enum', name: 'Kind', symbols: ['A', 'B'] } },
  { name: 'list', type: { type: 'array', items: 'double' } },
  { name: 'map', type: { type: 'map', values: 'boolean' } },
  { name: 'raw', type: 'bytes' },
  { name: 'two', type: { type: 'fixed', name: 'Two', size: 2 } },
);
const GOOD = {
  text: 'x',
  maybe: { int: 1 },
  big: 1,
  kind: 'A',
  list: [1, 1.5],
  map: { a: true },
  raw: '\u00ff',
  two: 'ab',
};

const judge = (definition: string, encoding: Encoding, data: string | Buffer): string | undefined =>
  avro.parse(definition).violation(encoding, Buffer.from(data as string));
const json = (changes: object): string | undefined =>
  judge(ALL, 'JSON', JSON.stringify({ ...GOOD, ...changes }));

test('Avro validation accepts the JSON encoding of every value type', () => {
  assert.equal(json({}), undefined);
  assert.equal(json({ maybe: null }), undefined);
  assert.equal(json({ maybe: { 'ns.In': {} } }), undefined);
  assert.equal(json({ more: 1 }), undefined, 'what the schema does not have is passed over');
});

test('Avro JSON validation returns the same error messages as the real Pub/Sub service', () => {
  const { text: _, ...rest } = GOOD;
  assert.equal(judge(ALL, 'JSON', JSON.stringify(rest)), 'Field was not found in JSON object: text');
  const { maybe: __, ...undecided } = GOOD;
  assert.equal(
    judge(ALL, 'JSON', JSON.stringify(undecided)),
    'Field was not found in JSON object: maybe',
    'a default is for readers',
  );
  assert.equal(
    json({ big: 'x' }),
    'JSON object with type string does not match schema which expected number_integer',
  );
  assert.equal(
    json({ list: ['x'] }),
    'JSON object with type string does not match schema which expected number_float',
  );
  assert.equal(json({ kind: 'C' }), 'Invalid enum index without default value: ns.Kind');
});

test('Avro validation rejects JSON values of the wrong type', () => {
  for (const changes of [
    { text: 1 },
    { text: null },
    { maybe: 1 },
    { maybe: { string: 'x' } },
    { maybe: { int: 1, 'ns.In': {} } },
    { big: 1.5 },
    { list: {} },
    { map: [] },
    { map: { a: 1 } },
    { raw: [1] },
    { two: 'abc' },
    { kind: 0 },
  ]) {
    assert.notEqual(json(changes), undefined, JSON.stringify(changes));
  }
  assert.match(judge(ALL, 'JSON', '{') ?? '', /not JSON/);
  assert.notEqual(judge(ALL, 'JSON', '[]'), undefined);
});

test('Avro binary validation rejects truncated data and trailing bytes', () => {
  const small = record({ name: 'a', type: 'string' });
  assert.equal(judge(small, 'BINARY', Buffer.from([2, 0x78])), undefined);
  assert.equal(judge(small, 'BINARY', Buffer.from([2, 0x78, 0])), 'Too much data to parse for schema.');
  assert.notEqual(judge(small, 'BINARY', Buffer.from([4, 0x78])), undefined);
  assert.notEqual(judge(small, 'BINARY', ''), undefined);
});

test('Avro binary validation accepts the largest 64-bit long', () => {
  const long = record({ name: 'a', type: 'long' });
  assert.equal(judge(long, 'BINARY', Buffer.from('feffffffffffffffff01', 'hex')), undefined);
});

test('avro.parse rejects a definition that is not a single type object', () => {
  for (const definition of [
    '',
    '{',
    '"string"',
    '["null","string"]',
    '{"type":"nope"}',
    '{"type":"record"}',
  ]) {
    assert.throws(() => avro.parse(definition), Error, definition);
  }
});

test("two Avro revisions are compatible only if each can read the other's data", () => {
  const before = record({ name: 'a', type: 'string' });
  const more = (field: object): string => record({ name: 'a', type: 'string' }, { name: 'b', ...field });
  assert.equal(avro.conflict(before, before), undefined);
  assert.equal(avro.conflict(more({ type: 'int', default: 0 }), before), undefined);
  assert.equal(avro.conflict(before, more({ type: 'int', default: 0 })), undefined);
  assert.match(avro.conflict(more({ type: 'int' }), before) ?? '', /b/);
  assert.match(avro.conflict(before, more({ type: 'int' })) ?? '', /b/);
  assert.notEqual(avro.conflict(record({ name: 'a', type: 'int' }), before), undefined);
  // An int can be read as a long, but a long cannot be read as an int.
  assert.notEqual(
    avro.conflict(record({ name: 'a', type: 'long' }), record({ name: 'a', type: 'int' })),
    undefined,
  );
});

test('a long with a logical type is validated like a plain long', () => {
  const timed = record({ name: 'at', type: { type: 'long', logicalType: 'timestamp-micros' } });
  assert.equal(judge(timed, 'JSON', '{"at":1700000000000000}'), undefined);
  assert.equal(judge(timed, 'BINARY', Buffer.from('feffffffffffffffff01', 'hex')), undefined);
});
