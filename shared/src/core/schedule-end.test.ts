import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ownAttributesOf } from './own-attributes.ts';
import { readScheduleEnd } from './schedule-end.ts';

const ENDS = [
  ['a date', '2030-06-30', 'UTC', '2030-06-30T23:59:59.999Z'],
  ['a date in a zone', '2030-06-30', 'Asia/Kolkata', '2030-06-30T18:29:59.999Z'],
  ['a day of 23 hours', '2030-03-31', 'Europe/Warsaw', '2030-03-31T21:59:59.999Z'],
  ['a day of 25 hours', '2030-11-03', 'America/New_York', '2030-11-04T04:59:59.999Z'],
  ['a day that repeats its last hour', '2030-04-06', 'America/Santiago', '2030-04-07T03:59:59.999Z'],
  ['a day that skips its last hour', '2030-03-30', 'America/Nuuk', '2030-03-31T00:59:59.999Z'],
  ['the day before a skipped midnight', '2030-09-07', 'America/Santiago', '2030-09-08T03:59:59.999Z'],
  ['a local time', '2030-06-30 18:00', 'Europe/Warsaw', '2030-06-30T16:00:00.000Z'],
  ['a local time with microseconds', '2030-06-30T08:59:59.999999', 'UTC', '2030-06-30T08:59:59.999Z'],
  ['a skipped time east of UTC', '2030-03-31T02:30', 'Europe/Warsaw', '2030-03-31T01:30:00.000Z'],
  ['a skipped time west of UTC', '2030-03-10T02:30', 'America/New_York', '2030-03-10T07:30:00.000Z'],
  ['a repeated time east of UTC', '2030-10-27T02:30', 'Europe/Warsaw', '2030-10-27T00:30:00.000Z'],
  ['a repeated time west of UTC', '2030-11-03T01:30', 'America/New_York', '2030-11-03T05:30:00.000Z'],
  ['a time with an offset', '2030-06-30T18:00:00-03:00', 'Europe/Warsaw', '2030-06-30T21:00:00.000Z'],
] as const;

for (const [name, text, timeZone, expected] of ENDS) {
  test(`readScheduleEnd reads ${name}`, () =>
    assert.equal(new Date(readScheduleEnd(text, timeZone)!).toISOString(), expected));
}

test('the last microsecond of a day is not rounded up to midnight', () => {
  for (const text of [
    '2030-03-31 23:59:59.999999+00',
    '2030-04-01T01:59:59.999999999+02:00[Europe/Warsaw]',
    '1901231999.999999',
    '1.901231999999999E9',
    '1901231999999.999',
    '1901231999999999999',
  ])
    assert.equal(readScheduleEnd(text, 'UTC'), Date.UTC(2030, 3) - 1, text);
});

test('readScheduleEnd returns undefined for an unknown form or an impossible time', () => {
  for (const text of [
    '',
    'never',
    '30/06/2030',
    '20300630',
    '2030-02-30',
    '2030-06-30T09:00:99',
    '19012319999999',
  ])
    assert.equal(readScheduleEnd(text, 'Europe/Warsaw'), undefined, text);
});

test('scheduleUntil is the publisher’s own attribute unless it ends a schedule', () => {
  const occurrence = { dedupId: `${'a'.repeat(43)}/2030-01-01T09:00:00.000Z` };
  const ownEndOf = (attributes: Record<string, string>) => ownAttributesOf(attributes)['scheduleUntil'];
  assert.equal(ownEndOf({ ...occurrence, scheduleUntil: '2030-06-30' }), undefined);
  assert.equal(ownEndOf({ ...occurrence, scheduleUntil: 'never' }), 'never');
  assert.equal(ownEndOf({ dedupId: 'mine', scheduleUntil: '2030-06-30' }), '2030-06-30');
});
