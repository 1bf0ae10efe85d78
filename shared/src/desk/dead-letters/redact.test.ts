import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createRedactor } from './redact.ts';

test('scheduleUntil is redacted unless it ends a schedule', () => {
  const redacted = (attributes) =>
    createRedactor()({ id: '1', publishTime: new Date(0), data: Buffer.from('x'), attributes }).attributes;
  const own = { scheduleUntil: '2030-06-30' };
  assert.match(redacted(own).scheduleUntil, /^redacted-/);
  assert.equal(redacted({ ...own, scheduleKey: 'k', scheduleCron: '0 9 * * *' }).scheduleUntil, '2030-06-30');
});
