/** Tests the end of a recurring schedule with the middleware, the republisher and `schedules()`, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkAttributes } from '#shared/attributes/check.ts';
import { occurrenceMsOf } from '#shared/core/attributes.ts';
import { ack } from '#shared/core/outcome.ts';
import { aContext, memoryLog } from '#shared/fixtures/deliveries.ts';
import { memoryPayloads } from '#shared/payload/memory.ts';
import { outgoing } from '#shared/publish/compose-message.ts';
import { fire } from '#shared/schedules/decide.ts';
import { entryId } from '#shared/schedules/entry.ts';
import type { MemoryLedgerTransaction } from '#shared/schedules/memory.ts';
import { CONSUMER, play, type PlayOptions, reasonOf, SOURCE, START } from './play.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const HOURLY = { scheduleKey: 'k', scheduleCron: '0 * * * *' };
const untilHour = (hour: number) => ({
  ...HOURLY,
  scheduleUntil: new Date(START + hour * HOUR_MS).toISOString(),
});

function setUp(options?: PlayOptions) {
  const stage = play(options);
  const log = memoryLog();
  return {
    ...stage,
    set: async (attributes: Record<string, string>, data?: string) =>
      reasonOf(await stage.clock.until(stage.handle(stage.message(attributes, data), { log }))),
    /** The cron times of the delivered occurrences, in hours from the start. */
    hours: () =>
      stage.target.published.map(({ attributes }) => (occurrenceMsOf(attributes)! - START) / HOUR_MS),
    warnings: () => log.lines.filter(({ level }) => level === 'warn').map(({ message }) => message),
  };
}

test('a schedule delivers the occurrence at its end, and creates no later task', async () => {
  const stage = setUp();
  await stage.set(untilHour(2));
  assert.deepEqual((await stage.schedules.get('k'))?.scheduleUntil, new Date(START + 2 * HOUR_MS));
  await stage.clock.advance(DAY_MS);
  await stage.sweep();
  assert.deepEqual([stage.hours(), stage.tasks.created.length, stage.warnings()], [[1, 2], 2, []]);
  assert.equal(stage.entry('k')?.state, 'delivered');
});

for (const [name, scheduleCron, scheduleUntil, last] of [
  ['a date', 'TZ=Asia/Tokyo 0 0 * * *', '2030-01-03', '2030-01-02T15:00'],
  ['a day of 25 hours', 'TZ=America/Santiago 30 * 6,7 4 *', '2030-04-06', '2030-04-07T03:30'],
  ['a skipped time', 'TZ=America/New_York 30 2 * 3 *', '2030-03-10T02:30', '2030-03-10T07:00'],
  ['a repeated time', 'TZ=Europe/Warsaw 30 2 * 10 *', '2030-10-27T02:30', '2030-10-27T00:30'],
] as const) {
  test(`an end at ${name} includes the last occurrence in the schedule's zone`, async () => {
    const stage = setUp();
    await stage.set({ scheduleKey: 'k', scheduleCron, scheduleUntil });
    await stage.clock.advance(365 * DAY_MS);
    assert.equal(stage.publishedAt.at(-1), Date.parse(`${last}Z`));
  });
}

test('after an outage past the end, the newest occurrence before the end is the last', async () => {
  const stage = setUp({ dispatches: false });
  await stage.set(untilHour(3));
  await stage.clock.advance(9.5 * HOUR_MS);
  stage.tasks.dispatchTo(stage.dispatch);
  await stage.clock.advance(DAY_MS);
  assert.deepEqual(stage.hours(), [1, 3]);
});

test('a request that waits in a backlog past its end still delivers its last occurrence', async () => {
  const stage = setUp();
  const message = stage.message(untilHour(3));
  await stage.clock.advance(9.5 * HOUR_MS);
  await stage.deliver(message);
  await stage.clock.advance(DAY_MS);
  assert.deepEqual(stage.hours(), [3]);
});

for (const [name, replacement, reason, hours] of [
  ['an earlier end', untilHour(2), 'scheduled', [1, 2]],
  ['a later end', untilHour(4), 'scheduled', [1, 2, 3, 4]],
  ['no end', HOURLY, 'scheduled', [1, 2, 3, 4, 5]],
  ['an end before the next occurrence', untilHour(1.75), 'cancelled', [1]],
] as const) {
  test(`a replacement with ${name} decides when the schedule ends`, async () => {
    const stage = setUp();
    await stage.set(untilHour(3));
    await stage.clock.advance(1.5 * HOUR_MS);
    assert.equal(await stage.set(replacement), reason);
    await stage.clock.advance(4 * HOUR_MS);
    assert.deepEqual([stage.hours(), stage.warnings()], [hours, []]);
  });
}

test('an end that is set during a publish makes the running occurrence the last', async () => {
  const stage = setUp({ dispatches: false });
  await stage.set(HOURLY);
  await stage.clock.advance(HOUR_MS);
  const lease = fire({ generation: stage.entry('k')!.generation, token: 'crashed', leaseMs: 1 });
  await stage.memory.change(entryId({ consumer: CONSUMER, source: SOURCE, key: 'k' }), lease);
  await stage.set(untilHour(1));
  stage.tasks.dispatchTo(stage.dispatch);
  await stage.clock.advance(DAY_MS);
  assert.deepEqual(stage.hours(), [1]);
});

test('setting a finished schedule again delivers nothing and does not warn, but a later end resumes it', async () => {
  const stage = setUp();
  await stage.set(untilHour(1));
  await stage.clock.advance(2.5 * HOUR_MS);
  assert.equal(await stage.set(untilHour(1)), 'cancelled');
  await stage.clock.advance(HOUR_MS);
  await stage.set(untilHour(4));
  await stage.clock.advance(DAY_MS);
  assert.deepEqual([stage.hours(), stage.warnings()], [[1, 4], []]);
});

test('an older request does not restart a schedule that a past end has canceled', async () => {
  const stage = setUp();
  const older = stage.message(HOURLY);
  await stage.clock.advance(1_000);
  await stage.set(untilHour(-1));
  assert.equal(reasonOf(await stage.deliver(older)), 'stale');
});

test('a past end cancels a large one-time message, releases its payload and warns', async () => {
  const payloads = memoryPayloads();
  const released: unknown[] = [];
  const stage = setUp({ payloads: { ...payloads, done: async (ref) => void released.push(ref) } });
  await stage.set({ scheduleKey: 'k', delay: '1h' }, 'x'.repeat(2_000_000));
  const { payload } = stage.entry('k')!.delayed!;
  assert.equal(await stage.set(untilHour(-1)), 'cancelled');
  assert.deepEqual(released, [payload]);
  await stage.clock.advance(DAY_MS);
  assert.deepEqual(stage.published(), []);
  assert.match(stage.warnings().join(), /delivers nothing/);
});

for (const scheduleUntil of [
  '0001-01-01',
  '0001-01-01T00:00:00',
  '0001-01-01 00:00:00 +0000 UTC',
  '1899-12-30',
  '1970-01-01T00:00:00.000Z',
  '1970-12-31',
  'never',
  '06/30/2030',
]) {
  test(`the end ${scheduleUntil} is rejected, and the running schedule continues`, async () => {
    const stage = setUp();
    const attributes = { ...HOURLY, scheduleUntil };
    const expected = { code: 'INVALID_ATTRIBUTE', message: /For no end, omit/ };
    assert.throws(() => outgoing('t', { attributes }), expected);
    await stage.set(HOURLY);
    await stage.clock.advance(1.5 * HOUR_MS);
    assert.match(await stage.set(attributes), /^deadLetter .*For no end, omit/);
    await stage.clock.advance(HOUR_MS);
    assert.deepEqual(stage.hours(), [1, 2]);
  });
}

test('a new schedule that copies the last occurrence’s attributes warns', async () => {
  const stage = setUp();
  await stage.set(untilHour(1));
  await stage.clock.advance(1.5 * HOUR_MS);
  await stage.set({ ...stage.target.published[0]!.attributes, ...HOURLY });
  assert.match(stage.warnings().join(), /copied from an occurrence/);
});

test('an empty attribute sets no end', async () => {
  const stage = setUp();
  await stage.set(outgoing('t', { ...HOURLY, attributes: { scheduleUntil: '' } }).attributes);
  await stage.clock.advance(2 * HOUR_MS);
  assert.deepEqual([stage.hours(), stage.warnings()], [[1, 2], []]);
});

test('a stored schedule keeps running, even if a new request with its values is rejected', async () => {
  for (const [cron, timeZone, scheduleUntil, hours] of [
    ['0 9 * * *', 'BST', '', [1, 3, 27]],
    ['0 */12 * ? *', 'UTC', '', [1, 12, 24]],
    ['0 */12 * * *', 'UTC', 'never', [1, 12, 24]],
  ] as const) {
    const stage = setUp();
    await stage.set(HOURLY);
    const { repeat, delayed, ...entry } = stage.entry('k')!;
    const message = { ...delayed!.message, attributes: { ...delayed!.message.attributes, scheduleUntil } };
    await stage.memory.change(entryId(entry.ref), () => ({
      answer: undefined,
      entry: { ...entry, repeat: { ...repeat!, cron, timeZone }, delayed: { ...delayed!, message } },
    }));
    await stage.clock.advance(HOUR_MS / 2);
    const request = { scheduleKey: 'k', scheduleCron: cron, scheduleTimeZone: timeZone, scheduleUntil };
    assert.match(await stage.set(request), /^deadLetter Attribute schedule/);
    await stage.clock.advance(28 * HOUR_MS);
    assert.deepEqual(stage.hours(), hours);
  }
});

test('a message that does not recur keeps its own scheduleUntil, and is delivered after that time', async () => {
  const stage = setUp();
  await stage.set({ ...HOURLY, scheduleCron: 'nightly', delay: '1h', scheduleUntil: '2020-01-01' });
  await stage.clock.advance(DAY_MS);
  assert.deepEqual(
    stage.target.published.map(({ attributes }) => attributes['scheduleUntil']),
    ['2020-01-01'],
  );
});

test('strict checks reject a misspelled end, and ignore it on a message that does not recur', async () => {
  const { clock, message } = play();
  for (const [attributes, kind] of [
    [HOURLY, 'deadLetter'],
    [{ delay: '1h' }, 'ack'],
  ] as const) {
    const log = memoryLog();
    const handler = checkAttributes({ clock, applied: ['later'], strict: true })(async () => ack());
    const outcome = await handler(
      message({ ...attributes, schedule_until: '2030-06-30' }),
      aContext(clock, { log }),
    );
    assert.deepEqual([outcome.kind, log.events()], [kind, []]);
  }
});

test('the option rejects an unreadable end, and an end without scheduleCron', () => {
  for (const [parts, message] of [
    [{ ...HOURLY, scheduleUntil: 'never' }, /scheduleUntil is "never".*a date such as/],
    [{ ...HOURLY, scheduleUntil: '' }, /scheduleUntil is ""/],
    [{ ...HOURLY, scheduleUntil: new Date(Number.NaN) }, /scheduleUntil is an invalid Date/],
    [{ scheduleKey: 'k', scheduleUntil: '2030-06-30' }, /set without scheduleCron/],
  ] as const)
    assert.throws(() => outgoing('t', { data: '', ...parts }), { message });
});

test('a transaction sets a schedule with an end', async () => {
  const { memory, schedules, clock, hours } = setUp();
  const parts = { data: 'x', scheduleCron: '0 * * * *', scheduleUntil: new Date(START + 2 * HOUR_MS) };
  await (await memory.transact((tx) => schedules.put(tx, 'k', parts))).afterCommit();
  await clock.advance(DAY_MS);
  assert.deepEqual(hours(), [1, 2]);
});

test('a transaction rejects a zero date', async () => {
  const { memory, schedules } = setUp();
  const parts = { data: 'x', scheduleCron: '0 * * * *', scheduleUntil: new Date(0) };
  await assert.rejects(
    memory.transact((tx) => schedules.put(tx, 'k', parts)),
    /For no end, omit/,
  );
});

test('a transaction that sets a finished schedule again returns scheduled, also if it is rerun', async () => {
  const { memory, schedules, clock, set, hours } = setUp();
  const { scheduleCron, scheduleUntil } = untilHour(1);
  await set(untilHour(1));
  await clock.advance(2 * HOUR_MS);
  const put = (tx: MemoryLedgerTransaction) =>
    schedules.put(tx, 'k', { data: 'x', scheduleCron, scheduleUntil });
  const [transaction, first] = await memory.transact(async (tx) => [tx, await put(tx)] as const);
  // After a commit whose reply was lost, the client passes the same transaction to the rerun.
  const rerun = await put(transaction);
  await rerun.afterCommit();
  await clock.advance(DAY_MS);
  assert.deepEqual([first.answer, rerun.answer, hours()], ['scheduled', 'scheduled', [1]]);
});
