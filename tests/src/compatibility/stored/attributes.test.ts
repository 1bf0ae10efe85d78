/**
 * Pins the meaning of attributes and cron expressions. Messages in flight, tasks and schedules hold these texts, so a
 * changed row changes stored data. Add rows, and don't edit them.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseDeliveryOptions } from '#shared/core/attributes.ts';
import { importCroner } from '#shared/cron/croner.ts';
import { cronSpecOf, parseScheduleCron } from '#shared/cron/schedule-cron.ts';
import { checkRecurrences } from '#shared/jobs/recurrence.ts';

const PUBLISHED_MS = Date.parse('2030-01-31T07:00:00Z');
const delayedBy = (milliseconds) => ({ deliverAtMs: PUBLISHED_MS + milliseconds });
const AT_EIGHT = delayedBy(3_600_000);

const MEANINGS = [
  [{ dedupId: ' Order 17 ' }, { dedupId: ' Order 17 ' }],
  [{ delay: '0' }, {}],
  ...['300', '300s', '5m', '300000ms', '300.0', '4m60s', 'PT5M', '0:05:00'].map((delay) => [
    { delay },
    delayedBy(300_000),
  ]),
  [{ delay: '1.5' }, delayedBy(1_500)],
  [{ delay: '0.0001' }, delayedBy(1)],
  [{ delay: '1.5h' }, delayedBy(5_400_000)],
  [{ delay: '2d' }, delayedBy(172_800_000)],
  ...[
    '2030-01-31T08:00:00Z',
    '2030-01-31t08:00:00z',
    '2030-01-31T09:00:00+01:00',
    '2030-01-31T13:30:00+0530',
    '2030-01-31 08:00:00+00',
    '2030-01-31 08:00:00 UTC',
    '2030-01-31T08:00Z',
    '1896076800',
    '1896076800000',
  ].map((deliverAt) => [{ deliverAt }, AT_EIGHT]),
  [{ deliverAt: '2030-01-31T08:00:00.250Z' }, delayedBy(3_600_250)],
  [{ deliverAt: '1896076800.25' }, delayedBy(3_600_250)],
  [{ deliverAt: '2030-01-31T08:00:00Z', delay: '0' }, AT_EIGHT],
  [
    { scheduleKey: 'k', delay: '1h' },
    { scheduleKey: 'k', ...AT_EIGHT },
  ],
  [
    { scheduleKey: 'k', cancel: 'true' },
    { scheduleKey: 'k', cancel: true },
  ],
  [
    { scheduleKey: 'k', cancel: 'True' },
    { scheduleKey: 'k', cancel: true },
  ],
  [
    { scheduleKey: 'k', cancel: 'False', delay: '1h' },
    { scheduleKey: 'k', ...AT_EIGHT },
  ],
  ...['1', 't'].map((cancel) => [
    { scheduleKey: 'k', cancel },
    { scheduleKey: 'k', cancel: true },
  ]),
  ...['0', 'f', ''].map((cancel) => [{ scheduleKey: 'k', cancel }, { scheduleKey: 'k' }]),
  ...['7', '007', '7.0'].map((sequence) => [
    { sequenceKey: 'k', sequence },
    { sequence: { key: 'k', number: 7 } },
  ]),
  [{ sequenceKey: 'k', sequence: '7', delay: '0' }, { sequence: { key: 'k', number: 7 } }],
  [
    { sequenceKey: 'k', sequence: '7', sequenceEpoch: 'e' },
    { sequence: { key: 'k', number: 7, epoch: 'e' } },
  ],
  [{ sequence: '9007199254740991' }, { sequence: { key: 'ordering-key', number: Number.MAX_SAFE_INTEGER } }],
];

for (const [attributes, expected] of MEANINGS) {
  test(`the attributes ${JSON.stringify(attributes)} keep their meaning`, () => {
    const message = { attributes, orderingKey: 'ordering-key', publishTime: new Date(PUBLISHED_MS) };
    assert.deepEqual(parseDeliveryOptions(message), expected);
  });
}

/** A Friday. Daylight saving time starts in Warsaw on March 31. */
const START_MS = Date.parse('2030-03-29T12:00:00Z');

/** The expression, the time zone, and the next occurrences in 2030, in UTC. */
const SCHEDULES = [
  ['0 9 * * *', undefined, '03-30T09:00 03-31T09:00'],
  ['0 0 9 * * *', undefined, '03-30T09:00 03-31T09:00'],
  [' 0  9\t* * ? ', undefined, '03-30T09:00 03-31T09:00'],
  ['*/25 * * * *', undefined, '03-29T12:25 03-29T12:50 03-29T13:00'],
  ['5-20/15 13 * * *', undefined, '03-29T13:05 03-29T13:20 03-30T13:05'],
  ['0 9 * * 0', undefined, '03-31T09:00 04-07T09:00'],
  ['0 9 * * 7', undefined, '03-31T09:00 04-07T09:00'],
  ['0 9 * * 1-5', undefined, '04-01T09:00 04-02T09:00'],
  ['0 9 * jun MON', undefined, '06-03T09:00 06-10T09:00'],
  // A day of the month and a weekday are alternatives.
  ['0 9 2 * MON', undefined, '04-01T09:00 04-02T09:00 04-08T09:00'],
  ['0 9 31 * *', undefined, '03-31T09:00 05-31T09:00'],
  ['0 9 L * *', undefined, '03-31T09:00 04-30T09:00'],
  ['0 9 15W * *', undefined, '04-15T09:00 05-15T09:00 06-14T09:00'],
  ['0 9 * * 5L', undefined, '04-26T09:00 05-31T09:00'],
  ['0 9 * * 1#2', undefined, '04-08T09:00 05-13T09:00'],
  ['@hourly', undefined, '03-29T13:00 03-29T14:00'],
  ['@daily', undefined, '03-30T00:00 03-31T00:00'],
  ['@weekly', undefined, '03-31T00:00 04-07T00:00'],
  ['@monthly', undefined, '04-01T00:00 05-01T00:00'],
  ['0 9 * * *', 'Europe/Warsaw', '03-30T08:00 03-31T07:00'],
  ['CRON_TZ=Europe/Warsaw 0 9 * * *', undefined, '03-30T08:00 03-31T07:00'],
  // 02:30 does not exist on March 31, so that occurrence is at 03:00.
  ['30 2 * * *', 'Europe/Warsaw', '03-30T01:30 03-31T01:00 04-01T00:30'],
  // 02:30 occurs twice on October 27.
  ['30 2 27,28 10 *', 'Europe/Warsaw', '10-27T00:30 10-28T01:30'],
  ['0 9 * * *', 'america/new_york', '03-29T13:00 03-30T13:00'],
  ['0 9 * * *', '+05:30', '03-30T03:30 03-31T03:30'],
] as const;

/** A new request cannot have these values, but a stored schedule can. A recurring job is defined anew at each startup. */
const STORED_SCHEDULES = [
  // Intl reads this abbreviation as Bangladesh.
  ['0 9 * * *', 'BST', '03-30T03:00 03-31T03:00'],
  // AWS's daily expression, whose first field counts as the seconds.
  ['0 10 * * ? *', undefined, '03-29T12:10 03-29T13:10'],
] as const;

const croner = await importCroner();

const READERS = {
  message: (scheduleCron, scheduleTimeZone) =>
    parseScheduleCron(
      croner,
      cronSpecOf({ scheduleKey: 'k', scheduleCron, ...(scheduleTimeZone && { scheduleTimeZone }) }),
    ),
  job: (cron, timeZone) =>
    checkRecurrences('recurring', {
      job: { cron, role: 'r', kind: 'k', payload: 1, ...(timeZone && { timeZone }) },
    })[0].dueTimes,
};

for (const [kind, read] of Object.entries(READERS))
  for (const [cron, timeZone, times] of [...SCHEDULES, ...(kind === 'message' ? STORED_SCHEDULES : [])]) {
    test(`a ${kind} that recurs at ${JSON.stringify(cron)} in ${timeZone ?? 'the default zone'} keeps its times`, () => {
      const expected = times.split(' ').map((time) => `2030-${time}:00.000Z`);
      const { after } = read(cron, timeZone);
      let lastMs = START_MS;
      assert.deepEqual(
        expected.map(() => new Date((lastMs = after(lastMs))).toISOString()),
        expected,
      );
    });
  }
