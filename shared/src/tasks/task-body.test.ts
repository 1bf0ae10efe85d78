import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PermanentError } from '../core/errors.ts';
import { type Delayed, decodeDelayed, payloadOwnerOf, encodeDelayed, taskFor } from './task-body.ts';

const delayed: Delayed = {
  key: 'k',
  topic: 'projects/p/topics/t',
  dueTimeMs: 1_900_000_000_123,
  scheduleTimeMs: 1_900_000_000_000,
  attempt: 0,
  hop: 3,
  message: {
    id: '17',
    data: Buffer.from([0x00, 0xff, 0xfe, 0x80, 0xc3, 0x28]),
    attributes: { name: 'Łódź 日本 🚀', 'quote"\n': '\u0000' },
    orderingKey: 'k1',
    publishTime: new Date(1_800_000_000_000),
    subscription: 'projects/p/subscriptions/s',
  },
};

test('B25: data and attributes survive encodeDelayed and decodeDelayed unchanged', () => {
  for (const data of [
    Buffer.from([0x00, 0xff, 0xfe, 0x80, 0xc3, 0x28]),
    Buffer.from('{"name":"Łódź 日本 🚀"}'),
    Buffer.from('{"tweet":1524831183200260097}'),
    Buffer.alloc(0),
    Buffer.from([0x1f, 0x8b, 0x08, 0x00]),
  ]) {
    const given = { ...delayed, message: { ...delayed.message, data } };
    assert.deepEqual(decodeDelayed(encodeDelayed(given)), given);
  }
});

test('decodeDelayed respects the offset of a view into a larger buffer', () => {
  const bytes = encodeDelayed(delayed);
  const padded = Buffer.concat([Buffer.alloc(7, 9), bytes]);
  assert.deepEqual(
    decodeDelayed(new Uint8Array(padded.buffer, padded.byteOffset + 7, bytes.length)),
    delayed,
  );
});

test('B39: decodeDelayed throws PermanentError for a malformed task body', () => {
  const good = encodeDelayed(delayed);
  const withHeader = (header: string): Buffer => {
    const json = Buffer.from(header);
    const prefix = Buffer.from([1, 0, 0, 0, json.length]);
    return Buffer.concat([prefix, json, good.subarray(5 + good.readUInt32BE(1))]);
  };
  const { message: _message, ...header } = delayed;
  const bad: Record<string, Buffer> = {
    'a brace': Buffer.from('{'),
    nothing: Buffer.alloc(0),
    'another version': Buffer.concat([Buffer.from([3]), good.subarray(1)]),
    'cut in the header': good.subarray(0, 20),
    'cut in the message': good.subarray(0, 5 + good.readUInt32BE(1) + 3),
    'no JSON': withHeader('{'),
    null: withHeader('null'),
    'no topic': withHeader(JSON.stringify({ ...header, topic: undefined })),
    'topic of another type': withHeader(JSON.stringify({ ...header, topic: 7 })),
    'no due time': withHeader(JSON.stringify({ ...header, dueTimeMs: null })),
    'a due time as text': withHeader(JSON.stringify({ ...header, dueTimeMs: '5' })),
  };
  for (const [name, bytes] of Object.entries(bad)) {
    assert.throws(() => decodeDelayed(bytes), PermanentError, name);
  }
});

test('a task body keeps its ledger entry and payload reference', () => {
  const entry = { id: 'e', generation: 'g' };
  assert.deepEqual(decodeDelayed(encodeDelayed({ ...delayed, entry })), { ...delayed, entry });
  const payload = { id: 'i', bytes: 7, digest: 'd' };
  const envelope = { ...delayed.message, data: Buffer.alloc(0) };
  assert.deepEqual(decodeDelayed(encodeDelayed({ ...delayed, entry, payload })), {
    ...delayed,
    entry,
    payload,
    message: envelope,
  });
});

test('a task without an entry or payload uses format version 1', () => {
  const { message: _message, ...header } = delayed;
  const json = Buffer.from(JSON.stringify(header));
  const bytes = encodeDelayed(delayed);
  assert.equal(bytes[0], 1);
  assert.deepEqual(bytes.subarray(5, 5 + json.length), json);
  assert.equal(encodeDelayed({ ...delayed, entry: { id: 'e', generation: 'g' } })[0], 2);
});

test("a task with a payload keeps only the toolkit's attributes if the attributes exceed 8 KiB", () => {
  const attributes = { dedupId: 'd', deliveredAfter: 't', traceparent: 'p', large: 'é'.repeat(4_100) };
  const payload = { id: 'i', bytes: 7, digest: 'd' };
  const body = encodeDelayed({ ...delayed, payload, message: { ...delayed.message, attributes } });
  const { large: _large, ...kept } = attributes;
  assert.deepEqual(decodeDelayed(body).message.attributes, kept);
  assert.deepEqual(encodeDelayed(decodeDelayed(body)), body);
});

test('decodeDelayed accepts an entry or payload ID that starts with underscores and ends with a hyphen', () => {
  const id = `__${'x'.repeat(40)}-`;
  const named = { ...delayed, entry: { id, generation: 'g' }, payload: { id, bytes: 7, digest: 'd' } };
  const { entry, payload } = decodeDelayed(encodeDelayed(named));
  assert.deepEqual([entry?.id, payload?.id], [id, id]);
});

test('B39: an invalid ledger entry or payload reference is rejected with UNREADABLE_TASK', () => {
  const payload = { id: 'i', bytes: 7, digest: 'd' };
  const entry = { id: 'e', generation: 'g' };
  for (const change of [
    { entry: null },
    { entry: 'e' },
    { entry: { ...entry, id: '' } },
    { entry: { id: 'e' } },
    // Firestore would reject these IDs on every retry, and the toolkit never generates them.
    ...['a/b', '.', '..', '__e__', 'x'.repeat(501)].map((id) => ({ entry: { ...entry, id } })),
    ...['a/b', '..', '__p__'].map((id) => ({ payload: { ...payload, id } })),
    { payload: 7 },
    { payload: { ...payload, bytes: -1 } },
    { payload: { ...payload, bytes: 1.5 } },
    { payload: { ...payload, digest: undefined } },
  ]) {
    const body = encodeDelayed({ ...delayed, ...change } as unknown as Delayed);
    assert.throws(() => decodeDelayed(body), { code: 'UNREADABLE_TASK' }, JSON.stringify(change));
  }
});

test('payloadOwnerOf ignores the hop and due time, but differs by key, topic, attempt and generation', () => {
  const delivery = payloadOwnerOf(delayed);
  assert.equal(payloadOwnerOf({ ...delayed, hop: 9, dueTimeMs: 1, scheduleTimeMs: 2 }), delivery);
  const others = [
    { key: 'l' },
    { topic: 'projects/p/topics/u' },
    { attempt: 1 },
    { entry: { id: 'e', generation: 'g' } },
    { entry: { id: 'e', generation: 'h' } },
  ].map((change) => payloadOwnerOf({ ...delayed, ...change }));
  assert.equal(new Set([delivery, ...others]).size, others.length + 1);
});

test('decodeDelayed throws PermanentError if a field of the stored message is invalid', () => {
  for (const change of [
    { id: undefined },
    { attributes: null },
    { attributes: [] },
    { orderingKey: 7 },
    { attributes: { dedupId: 7 } },
    { publishTime: new Date(NaN) },
  ]) {
    const message = { ...delayed.message, ...change } as unknown as Delayed['message'];
    assert.throws(
      () => decodeDelayed(encodeDelayed({ ...delayed, message })),
      PermanentError,
      JSON.stringify(change),
    );
  }
});

test('B20: a task name is valid, repeatable, and unique per key, topic, due time, attempt and hop', () => {
  const { name } = taskFor(delayed);
  assert.match(name, /^[A-Za-z0-9_-]{1,500}$/);
  assert.equal(taskFor({ ...delayed, scheduleTimeMs: 1 }).name, name);
  const others = [
    { key: 'orders/42 ü' },
    { topic: 'projects/p/topics/u' },
    { dueTimeMs: delayed.dueTimeMs + 1 },
    { attempt: 1 },
    { hop: 4 },
    { entry: { id: 'e', generation: 'g' } },
    { entry: { id: 'e', generation: 'h' } },
  ].map((change) => taskFor({ ...delayed, ...change }).name);
  assert.equal(new Set([name, ...others]).size, others.length + 1);
  for (const other of others) assert.match(other, /^[A-Za-z0-9_-]{1,500}$/);
});

test('B20: the task names of consecutive keys have well-distributed first characters', () => {
  const beginnings = Array.from({ length: 64 }, (_, n) => taskFor({ ...delayed, key: String(n) }).name[0]);
  assert.ok(new Set(beginnings).size > 20);
});

function headerText(body: Buffer): string {
  return body.toString('utf8', 5, 5 + body.readUInt32BE(1));
}

test('a task header with the legacy field `instantMs` is decoded and encoded again with `dueTimeMs`', () => {
  const current = encodeDelayed(delayed);
  // `dueTimeMs` and `instantMs` both have nine characters, so the replacement does not change the header's length.
  const old = Buffer.from(current.toString('latin1').replace('"dueTimeMs"', '"instantMs"'), 'latin1');
  assert.match(headerText(old), /"instantMs":1900000000123/);
  assert.deepEqual(decodeDelayed(old), delayed);
  assert.deepEqual(encodeDelayed(decodeDelayed(old)), current);
});

test("the task header contains only known fields, in the order of the input's properties", () => {
  const first = {
    key: 'k',
    topic: 't',
    dueTimeMs: 2,
    attempt: 0,
    hop: 0,
    scheduleTimeMs: 1,
    entry: { id: 'e', generation: 'g', extra: 1 },
    message: delayed.message,
    payload: { id: 'i', bytes: 7, digest: 'd', extra: 1 },
    extra: 1,
  };
  const references = '"entry":{"id":"e","generation":"g"},"payload":{"id":"i","bytes":7,"digest":"d"}';
  assert.equal(
    headerText(encodeDelayed(first)),
    `{"key":"k","topic":"t","dueTimeMs":2,"attempt":0,"hop":0,"scheduleTimeMs":1,${references}}`,
  );
  assert.equal(
    headerText(encodeDelayed(decodeDelayed(encodeDelayed(first)))),
    `{"key":"k","topic":"t","dueTimeMs":2,"scheduleTimeMs":1,"attempt":0,"hop":0,${references}}`,
  );
});

test('fractional times are rounded up when a task is encoded or decoded', () => {
  const rounded = { ...delayed, dueTimeMs: 1_001, scheduleTimeMs: 1_001 };
  assert.deepEqual(taskFor({ ...delayed, dueTimeMs: 1_000.5, scheduleTimeMs: 1_000.5 }), taskFor(rounded));
  // The placeholder 777777 has as many characters as 1000.5, so the header's stored length stays valid after the
  // replacement.
  const placeholder = encodeDelayed({ ...delayed, dueTimeMs: 777_777, scheduleTimeMs: 777_777 });
  const stored = Buffer.from(placeholder.toString('latin1').replaceAll('777777', '1000.5'), 'latin1');
  assert.deepEqual(decodeDelayed(stored), rounded);
});
