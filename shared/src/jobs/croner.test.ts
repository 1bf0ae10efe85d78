import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cronTimes } from './croner.ts';

/** Returns the first `count` due times after `from`, and asserts that iterating backward gives the same times. */
function timesOf(cron: string, timeZone: string, from: string, count: number): readonly string[] {
  const { after, before } = cronTimes('r', cron, timeZone);
  const found: number[] = [];
  for (let at = after(Date.parse(from)); at !== undefined && found.length < count; at = after(at))
    found.push(at);
  const back: number[] = [];
  for (let at = before((found.at(-1) ?? 0) + 1); at !== undefined && back.length < count; at = before(at))
    back.push(at);
  assert.deepEqual(back.toReversed(), found, 'backwards they are the same');
  return found.map((at) => new Date(at).toISOString().slice(0, 16));
}

/**
 * Returns due times in Warsaw's time zone. There, clocks move from 2:00 to 3:00 on 31 March 2030, and from 3:00 back to
 * 2:00 on 27 October 2030. Both changes happen at 1:00 UTC.
 */
const warsaw = (cron: string, from: string, count: number) => timesOf(cron, 'Europe/Warsaw', from, count);

test('a cron time that daylight saving skips fires at the end of the skipped hour', () => {
  assert.deepEqual(warsaw('30 2 * * *', '2030-03-30T00:00Z', 3), [
    '2030-03-30T01:30',
    '2030-03-31T01:00',
    '2030-04-01T00:30',
  ]);
});

test('two cron times that coincide after a skipped hour fire only once', () => {
  const both = ['2030-03-31T01:00', '2030-04-01T00:00', '2030-04-01T01:00'];
  assert.deepEqual(warsaw('0 2,3 * * *', '2030-03-30T12:00Z', 3), both);
});

test('a cron time that daylight saving repeats fires only at its first occurrence', () => {
  assert.deepEqual(warsaw('30 2 * * *', '2030-10-26T12:00Z', 2), ['2030-10-27T00:30', '2030-10-28T01:30']);
  const listed = ['2030-10-26T23:30', '2030-10-27T00:30', '2030-10-27T02:30', '2030-10-27T03:30'];
  assert.deepEqual(warsaw('30 1-4 * * *', '2030-10-26T12:00Z', 4), listed);
});

test('an interval such as */30 skips the missing daylight saving hour and fires in both repeated hours', () => {
  const gap = ['2030-03-31T00:30', '2030-03-31T01:00', '2030-03-31T01:30', '2030-03-31T02:00'];
  assert.deepEqual(warsaw('*/30 * * * *', '2030-03-31T00:20Z', 4), gap);
  const repeated = ['2030-10-27T00:00', '2030-10-27T00:30', '2030-10-27T01:00', '2030-10-27T01:30'];
  assert.deepEqual(warsaw('*/30 * * * *', '2030-10-26T23:50Z', 4), repeated);
  assert.deepEqual(warsaw('*/30 2 * * *', '2030-10-26T12:00Z', 5), [...repeated, '2030-10-28T01:00']);
  assert.deepEqual(warsaw('*/30 2 * * *', '2030-03-30T12:00Z', 1), ['2030-04-01T00:00'], 'none in the gap');
});

test('cronTimes handles a daylight saving shift of half an hour and a shift at midnight', () => {
  const half = ['2030-10-04T15:45', '2030-10-05T15:30', '2030-10-06T15:15'];
  assert.deepEqual(timesOf('15 2 * * *', 'Australia/Lord_Howe', '2030-10-04T00:00Z', 3), half);
  const midnight = ['2018-11-03T03:00', '2018-11-04T03:00', '2018-11-05T02:00'];
  assert.deepEqual(timesOf('0 0 * * *', 'America/Sao_Paulo', '2018-11-03T00:00Z', 3), midnight);
});

test('the first field of a six-field cron expression is seconds', () => {
  const { after } = cronTimes('r', '*/20 * * * * *', 'UTC');
  assert.deepEqual([after(0), after(20_000), after(20_001)], [20_000, 40_000, 40_000]);
});

test('cronTimes rejects an invalid expression, an expression that never fires, and an unknown time zone', () => {
  const cases = [
    ['nonsense', 'UTC', /^recurring\.x\.cron is "nonsense"\. Expected: a cron expression/],
    ['60 * * * *', 'UTC', /^recurring\.x\.cron/],
    [
      '0 0 30 2 *',
      'UTC',
      /^recurring\.x\.cron is "0 0 30 2 \*"\. Expected: an expression that matches at least one date/,
    ],
    ['0 0 31 4,6 *', 'UTC', /matches at least one date/],
    ['2030-01-01T00:00:00', 'UTC', /Expected: a cron expression/],
    ['0 0 0 1 1 * 2031', 'UTC', /Expected: a cron expression/],
    ['@reboot', 'UTC', /Expected: a cron expression/],
    ['0 3 * * *', 'Mars/Olympus', /^recurring\.x\.timeZone is "Mars\/Olympus"/],
  ] as const;
  for (const [cron, timeZone, message] of cases) {
    assert.throws(() => cronTimes('recurring.x', cron, timeZone), { code: 'INVALID_OPTION', message });
  }
  cronTimes('r', '0 0 29 2 *', 'UTC');
  cronTimes('r', '@daily', 'Europe/Warsaw');
});

test('cronTimes accepts steps with a start value, wrapping ranges and full names', () => {
  for (const [spelling, plain] of [
    ['0/15 * * * *', '*/15 * * * *'],
    ['5/20 3 * * *', '5,25,45 3 * * *'],
    ['0 0 1/10 * *', '0 0 1,11,21,31 * *'],
    ['0 22-2 * * *', '0 22,23,0,1,2 * * *'],
    ['0 0 * * FRI-MON', '0 0 * * 5,6,0,1'],
    ['0 0 * * 5-0', '0 0 * * 5,6,0'],
    ['0 0 1 November-feb *', '0 0 1 11,12,1,2 *'],
    ['0 0 9 * * Monday,wednesday', '0 9 * * 1,3'],
  ] as const) {
    const from = '2030-01-01T00:00Z';
    assert.deepEqual(timesOf(spelling, 'UTC', from, 8), timesOf(plain, 'UTC', from, 8), spelling);
  }
});

test('the error for an invalid cron expression names the field and the cause', () => {
  for (const [cron, message] of [
    ['0 9 *', /it has 3 fields\.$/],
    ['0 24 * * *', /hour field, "24" is not a value or range from 0 to 23\.$/],
    ['0 0 0 * *', /day-of-month field, "0" is not a value or range from 1 to 31\.$/],
    ['0 0 * * 1,Mondy', /day-of-week field, "Mondy" .* or a name such as SUN\.$/],
    ['*/90 * * * * *', /second field, the step of "\*\/90" is not an integer from 1 to 60\.$/],
    ['0 22-2/3 * * *', /hour field, schedulers disagree on the meaning of "22-2\/3"/],
    ['1,,2 * * * *', /minute field, a list has an empty item\.$/],
    ['@every 5m', /the only shortcuts are @hourly/],
  ] as const) {
    assert.throws(() => cronTimes('r', cron, 'UTC'), { code: 'INVALID_OPTION', message });
  }
});
