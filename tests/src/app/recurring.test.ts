/** Tests recurring messages through the config file, with pulling subscribers and the ready-made functions. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { guarantees } from 'pubsub-guarantees/app';
import { startProject } from 'pubsub-guarantees-emulator';
import { memoryLog } from '#shared/fixtures/deliveries.ts';

const folder = mkdtempSync(join(tmpdir(), 'recurring-'));
const config = join(folder, 'pubsub-guarantees.yaml');
writeFileSync(
  config,
  `functions:
  timer: { kind: delay, from: timer-in, to: timed }
  all: { kind: pipeline, from: all-in, to: piped }
subscribers:
  digests: { topic: digests, later: true, once: true, select: { dedupId: body:/id }, expire: { after: 1h } }
  timed: { topic: timed, once: true, select: { dedupId: body:/id } }
  piped: { topic: piped, inOrder: true }
  newest: { topic: newest, later: true, latest: { key: body:/id, version: body:/version } }
`,
);
const project = await startProject({ config });
after(async () => {
  await project.close();
  rmSync(folder, { recursive: true });
});
const log = memoryLog();
const app = guarantees({ log });
const received: string[] = [];
for (const name of ['digests', 'timed', 'piped', 'newest'])
  app.subscribe(name, (message) => void received.push(`${name} ${message.json<{ id: string }>().id}`));

test('a schedule recurs in a subscriber, through the outbox and in the functions, until it is canceled', async () => {
  // The time of day is half a day away, so every 24 hours contain it once.
  const scheduleCron = `0 ${(new Date().getUTCHours() + 12) % 24} * * *`;
  const topics = ['digests', 'timer-in', 'all-in'];
  for (const topic of topics) await app.publish(topic, { id: 'a' }, { scheduleKey: 'a', scheduleCron });
  await app.transaction((transaction) =>
    app.publish('digests', { id: 'b' }, { transaction, scheduleKey: 'b', scheduleCron }),
  );
  await project.advance('2d');
  const daily = ['digests a', 'digests b', 'piped a', 'timed a'];
  assert.deepEqual(received.splice(0).toSorted(), [...daily, ...daily].toSorted());
  for (const topic of topics) await app.publish(topic, undefined, { scheduleKey: 'a', cancel: true });
  await project.advance('1d');
  assert.deepEqual(received.splice(0), ['digests b']);
});

test('a schedule ends at its scheduleUntil in a subscriber, through the outbox and in the functions', async () => {
  // The previous test has left a schedule, and has moved the clock by whole days.
  await app.publish('digests', undefined, { scheduleKey: 'b', cancel: true });
  const scheduleCron = `0 ${(new Date().getUTCHours() + 12) % 24} * * *`;
  const options = { scheduleCron, scheduleUntil: new Date(project.now() + 2 * 86_400_000) };
  for (const topic of ['digests', 'timer-in', 'all-in'])
    await app.publish(topic, { id: 'e' }, { ...options, scheduleKey: 'e' });
  await app.transaction((transaction) =>
    app.publish('digests', { id: 'f' }, { ...options, transaction, scheduleKey: 'f' }),
  );
  await project.advance('4d');
  const daily = ['digests e', 'digests f', 'piped e', 'timed e'];
  assert.deepEqual(received.splice(0).toSorted(), [...daily, ...daily].toSorted());
});

test('one set of options starts a schedule later at each startup and cancels it, on every route', async () => {
  const scheduleCron = `0 ${(new Date().getUTCHours() + 12) % 24} * * *`;
  const publishAll = async (cancel: boolean): Promise<void> => {
    const options = { scheduleCron, delay: '1d', cancel } as const;
    for (const topic of ['digests', 'timer-in', 'all-in'])
      await app.publish(topic, { id: 'g' }, { ...options, scheduleKey: 'g' });
    await app.transaction((transaction) =>
      app.publish('digests', { id: 'h' }, { ...options, transaction, scheduleKey: 'h' }),
    );
  };
  const days: string[][] = [];
  for (const cancel of [false, false, true]) {
    await publishAll(cancel);
    await project.advance('1d');
    days.push(received.splice(0).toSorted());
  }
  assert.deepEqual(days, [[], ['digests g', 'digests h', 'piped g', 'timed g'], []]);
});

test('publish rejects an invalid expression or time zone, also in a transaction', async () => {
  const options = { scheduleKey: 'bad', scheduleCron: '0 9 * * MOM' };
  await assert.rejects(app.publish('digests', {}, options), /in the day-of-week field, "MOM"/);
  const zoned = { ...options, scheduleCron: '0 9 * * *', scheduleTimeZone: 'Warsaw' };
  await assert.rejects(
    app.transaction((transaction) => app.publish('digests', {}, { ...zoned, transaction })),
    /scheduleTimeZone is "Warsaw"/,
  );
});

test('a request from another language that cannot be applied is a dead letter that names the cause', async () => {
  const cases = [
    ['timer-in', 'timer', '0 0 31 2 *', /^INVALID_ATTRIBUTE: .*matches at least one date/],
    ['digests', 'digests', '61 * * * *', /^INVALID_ATTRIBUTE: .*in the minute field/],
    [
      'newest',
      'newest',
      '0 9 * * *',
      /^INVALID_ATTRIBUTE: A consumer with "latest" cannot apply scheduleCron/,
    ],
    ['piped', 'piped', '0 9 * * *', /^SCHEDULE_KEY_UNSUPPORTED: .*Set "later: true"/],
  ] as const;
  for (const [topic, , scheduleCron] of cases)
    await project.publish(topic, { id: 'c', version: 1 }, { scheduleKey: 'c', scheduleCron });
  await project.idle();
  for (const [, consumer, , cause] of cases) {
    const errors = project
      .deadLetters(consumer)
      .map(({ attributes }) => `${attributes['deadLetterReason']}: ${attributes['deadLetterError']}`);
    assert.equal(errors.length, 1, consumer);
    assert.match(errors[0] ?? '', cause);
  }
  assert.deepEqual(received, []);
});

test("Desk's list of schedules starts with a consumer that has some", async () => {
  await app.publish('digests', { id: 'd' }, { scheduleKey: 'listed', scheduleCron: '0 9 1 1 *' });
  await project.idle();
  const response = await fetch(
    `${process.env['LOCAL_STACK_CONTROL']}/desk/api/v1/schedules/list?prefix=listed`,
  );
  const { consumer, schedules } = await response.json();
  assert.deepEqual([consumer, schedules.length], ['digests', 1]);
});

test('publish rejects a time zone abbreviation, and a subscriber dead-letters it', async () => {
  const request = { scheduleKey: 'uk', scheduleCron: 'TZ=BST @yearly' };
  await assert.rejects(app.publish('digests', { id: 'uk' }, request), /Area\/City/);
  const earlierCount = project.deadLetters('digests').length;
  await project.publish('digests', { id: 'uk' }, request);
  await project.idle();
  const [letter, ...others] = project.deadLetters('digests').slice(earlierCount);
  assert.match(String(letter?.attributes['deadLetterError']), /Area\/City/);
  assert.deepEqual(others, []);
});
