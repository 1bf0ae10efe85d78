import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  formatDuration,
  preview,
  formatRelativeTime,
  formatSize,
  formatUtc,
  valueText,
  escapeInvisible,
} from './format.ts';

const shown = (text: string | Uint8Array) => preview(typeof text === 'string' ? Buffer.from(text) : text);

test('preview shows data as formatted JSON, text or hexadecimal', () => {
  assert.deepEqual(shown('{"a":[1]}'), { kind: 'JSON', text: '{\n  "a": [\n    1\n  ]\n}', isCut: false });
  assert.deepEqual(shown('remind me'), { kind: 'text', text: 'remind me', isCut: false });
  assert.deepEqual(shown(Uint8Array.of(0xff, 0x00, 0x41)), { kind: 'bytes', text: 'ff 00 41', isCut: false });
  assert.deepEqual(shown(''), { kind: 'empty', text: '', isCut: false });
});

test('preview leaves JSON unformatted if parsing would change it', () => {
  for (const text of ['{"id":12345678901234567890}', '{"a":1,"a":2}', '[1.0]']) {
    assert.deepEqual(shown(text), { kind: 'JSON', text, isCut: false });
  }
});

test('preview truncates long text, even if the byte limit splits a character', () => {
  const { text, isCut, kind } = shown(`a${'ä'.repeat(100_000)}`);
  assert.deepEqual([kind, text.length, isCut], ['text', 2_000, true]);
});

test('control characters are escaped, except line breaks and tabs', () => {
  assert.equal(escapeInvisible('a\u001b[2J\u202e\nb\t\u0000'), 'a\\u001b[2J\\u202e\nb\t\\u0000');
  assert.equal(shown('\u001b]0;title\u0007').text, '\\u001b]0;title\\u0007');
});

test('times, durations and sizes are formatted for humans', () => {
  const now = Date.UTC(2030, 0, 31, 8);
  assert.equal(formatUtc(now), '2030-01-31 08:00:00 UTC');
  assert.equal(formatUtc(Infinity), 'no time');
  assert.deepEqual(
    [
      formatRelativeTime(now + 3_888_000_000, now),
      formatRelativeTime(now - 125_000, now),
      formatRelativeTime(now + 200, now),
    ],
    ['in 45 days', '2 minutes 5 seconds ago', 'now'],
  );
  assert.deepEqual(
    [formatDuration(86_403_000), formatDuration(90_061_000), formatDuration(3_600_000), formatDuration(10)],
    ['1 day', '1 day 1 hour', '1 hour', 'less than a second'],
  );
  assert.deepEqual(
    [formatSize(1), formatSize(999), formatSize(1_234), formatSize(10_000_000)],
    ['1 byte', '999 bytes', '1.2 kB', '10.0 MB'],
  );
});

test('valueText formats a document value as JSON, with readable dates and bytes', () => {
  const value = {
    at: new Date(0),
    bytes: Buffer.from('\u0001ab'),
    big: 2n ** 60n,
    not: NaN,
    list: [null, true],
  };
  assert.deepEqual(JSON.parse(valueText(value)), {
    at: '1970-01-01 00:00:00 UTC',
    bytes: '3 bytes: ·ab',
    big: '1152921504606846976',
    not: 'NaN',
    list: [null, true],
  });
});
