import assert from 'node:assert/strict';
import { test } from 'node:test';
import { codeOf, PermanentError } from '#shared/core/errors.ts';
import { decodeDelayed } from '#shared/tasks/task-body.ts';
import { shortHash } from '#shared/core/hash.ts';
import { silent } from '#shared/core/log.ts';
import { republish } from '#shared/delay/republish.ts';
import { deadLettering } from '#shared/dead-letter/dead-lettering.ts';
import { anEntry } from '#shared/contracts/schedules/store.ts';
import { markDelivered } from '#shared/schedules/decide.ts';
import { entryId } from '#shared/schedules/entry.ts';
import { publishingEntryIdOf } from '#shared/schedules/mark.ts';
import { play, reasonOf, SOURCE, START, TOPIC } from './play.ts';
import { refusal } from '#shared/fixtures/option-error.ts';

const KEY = 'order/1';

test('a scheduled message is published once at its due time, with a dedupId and no scheduling attributes', async () => {
  const { clock, deliver, message, target, publishedAt, entry } = play();
  const received = message({ scheduleKey: KEY, delay: '60', tenant: 'a' }, 'hello');
  assert.equal(reasonOf(await deliver(received)), 'scheduled');
  await clock.advance(3_600_000);
  assert.deepEqual(publishedAt, [START + 60_000]);
  assert.deepEqual(target.published[0]?.attributes, {
    tenant: 'a',
    dedupId: `${SOURCE}/${received.id}`,
    deliveredAfter: '2030-01-01T00:01:00.000Z',
    originPublishTime: '2030-01-01T00:00:00.000Z',
    pubsubGuaranteesSchedule: `${entryId(entry(KEY)!.ref)}/${shortHash(`${SOURCE}/${received.id}`)}`,
  });
  const { state, delayed } = entry(KEY)!;
  assert.deepEqual([state, delayed], ['delivered', undefined]);
});

test('a message with a scheduleKey and no delay is published immediately and only once', async () => {
  const { clock, deliver, message, published, tasks } = play();
  const received = message({ scheduleKey: KEY });
  for (const reason of ['scheduled', 'scheduled']) assert.equal(reasonOf(await deliver(received)), reason);
  await clock.advance(1_000);
  assert.equal(reasonOf(await deliver(received)), 'duplicate');
  await clock.advance(60_000);
  assert.deepEqual([published(), tasks.created.length], [['hello'], 1]);
});

test('a redelivery before the due time keeps the existing schedule and creates no second task', async () => {
  const { deliver, message, tasks, entry } = play();
  tasks.failOn(1, 'reply lost');
  const received = message({ scheduleKey: KEY, delay: '60' });
  assert.equal((await deliver(received)).kind, 'retry');
  assert.equal(entry(KEY)?.state, 'scheduled');
  const { generation } = entry(KEY)!;
  assert.equal(reasonOf(await deliver(received)), 'scheduled');
  assert.deepEqual([tasks.calls(), tasks.created.length, entry(KEY)?.generation], [2, 1, generation]);
  assert.equal(decodeDelayed(tasks.created[0]!.body).entry?.generation, generation);
});

test('a permanently rejected task makes its message a dead letter, and the sweep skips the entry', async () => {
  const { clock, deliver, message, sweep, entry } = play({
    wrapQueue: (queue) => ({
      ...queue,
      create: () => Promise.reject(new PermanentError('TASK_REFUSED', 'no')),
    }),
  });
  const outcome = await deliver(message({ scheduleKey: KEY, delay: '60' }));
  assert.equal(outcome.kind, 'deadLetter');
  assert.equal(entry(KEY)?.state, 'refused');
  await clock.advance(3_600_000);
  assert.deepEqual(await sweep(), { due: 0, done: 0, refused: 0, failed: 0, isWhole: true });
});

test('a message that is too large for a task is dead-lettered without a ledger entry', async () => {
  const { deliver, message, entry } = play();
  const outcome = await deliver(message({ scheduleKey: KEY, delay: '60' }, 'x'.repeat(200_000)));
  assert.ok(outcome.kind === 'deadLetter' && codeOf(outcome.error) === 'TASK_TOO_LARGE');
  assert.equal(entry(KEY), undefined);
});

test('a schedule or cancel message returns retry if the ledger is down', async () => {
  const { deliver, message, tasks } = play({
    wrapLedger: (ledger) => ({ ...ledger, change: () => Promise.reject(new Error('down')) }),
  });
  for (const added of [{ delay: '60' }, { cancel: 'true' }]) {
    assert.equal(
      (await deliver(message({ scheduleKey: KEY, ...added } as Record<string, string>))).kind,
      'retry',
    );
  }
  assert.equal(tasks.calls(), 0);
});

test('the same schedule key on two sources gives two independent deliveries', async () => {
  const { clock, memory, tasks, schedules: own, published } = play();
  const { schedules } = await import('#shared/schedules/schedules.ts');
  const options = { clock, consumer: 'delay', topic: TOPIC };
  const other = schedules(memory, tasks, { ...options, source: 'projects/p/subscriptions/other' });
  for (const [api, data] of [[own, 'one'] as const, [other, 'two'] as const]) {
    const change = await memory.transact((tx) => api.put(tx, KEY, { data, delay: '1s' }));
    await change.afterCommit();
  }
  await clock.advance(10_000);
  assert.deepEqual(published().toSorted(), ['one', 'two']);
});

test('the message of put names its ledger entry', async () => {
  const { clock, memory, schedules, target, entry } = play();
  await (await memory.transact((tx) => schedules.put(tx, KEY, { data: 'x', delay: '1s' }))).afterCommit();
  await clock.advance(10_000);
  assert.equal(publishingEntryIdOf(target.published[0]!.attributes), entryId(entry(KEY)!.ref));
});

test('put takes the bytes of its message at the call', async () => {
  const { clock, memory, schedules, published } = play();
  const data = Buffer.from('one');
  const change = await memory.transact((tx) => {
    const putting = schedules.put(tx, KEY, { data, delay: '1s' });
    data.write('two');
    return putting;
  });
  await change.afterCommit();
  await clock.advance(10_000);
  assert.deepEqual(published(), ['one']);
});

test('with ledgerFor "all", two messages with the same dedupId are both delivered', async () => {
  const { clock, deliver, message, target } = play({ ledgerFor: 'all' });
  await deliver(message({ dedupId: 'same', delay: '10' }, 'A'));
  await deliver(message({ dedupId: 'same', delay: '20' }, 'B'));
  await clock.advance(60_000);
  assert.deepEqual(
    target.published.map(({ data }) => Buffer.from(data).toString()),
    ['A', 'B'],
  );
});

test('a second run of a task gets 409 while the first is publishing, and does not publish again', async () => {
  const { clock, deliver, message, tasks, dispatch, target, published } = play({ dispatches: false });
  await deliver(message({ scheduleKey: KEY, delay: '1' }));
  await clock.advance(1_000);
  const { publish } = target;
  let finish = (): void => {};
  const slow = new Promise<void>((resolve) => void (finish = resolve));
  Object.assign(target, {
    publish: (...args: Parameters<typeof publish>) => slow.then(() => publish(...args)),
  });
  const first = dispatch(tasks.created[0]!);
  assert.deepEqual(await clock.until(dispatch(tasks.created[0]!, 1)), { status: 409 });
  finish();
  assert.deepEqual(await clock.until(first), { status: 204 });
  assert.deepEqual(await clock.until(dispatch(tasks.created[0]!, 2)), { status: 204 });
  assert.deepEqual(published(), ['hello']);
});

test('a task run does not publish if its lease expired before the publish began', async () => {
  let isSlow = true;
  const { clock, deliver, message, tasks, dispatch, published } = play({
    dispatches: false,
    wrapFiring: (ledger) => ({
      ...ledger,
      change: async (id, rule) => {
        const decision = await ledger.change(id, rule);
        if (isSlow) await clock.advance(30_000);
        return decision;
      },
    }),
  });
  await deliver(message({ scheduleKey: KEY, delay: '1' }));
  await clock.advance(1_000);
  assert.deepEqual(await dispatch(tasks.created[0]!), { status: 409 });
  assert.deepEqual(published(), []);
  isSlow = false;
  assert.deepEqual(await clock.until(dispatch(tasks.created[0]!, 1)), { status: 204 });
  assert.deepEqual(published(), ['hello']);
});

test('a republisher that was suspended past its lease does not publish', async () => {
  const world = play({
    dispatches: false,
    wrapFiring: (ledger) => ({
      ...ledger,
      change: async (id, rule) => {
        const decision = await ledger.change(id, rule);
        if (isAsleep) world.clock.suspend(30_000);
        return decision;
      },
    }),
  });
  let isAsleep = true;
  const { clock, deliver, message, tasks, dispatch, published } = world;
  await deliver(message({ scheduleKey: KEY, delay: '1' }));
  await clock.advance(1_000);
  assert.deepEqual(await dispatch(tasks.created[0]!), { status: 409 });
  assert.deepEqual(published(), []);
  isAsleep = false;
  assert.deepEqual(await clock.until(dispatch(tasks.created[0]!, 1)), { status: 204 });
  assert.deepEqual(published(), ['hello']);
});

test('the republisher rejects a publishTimeout above 30 s if it has a ledger', () => {
  const republisher = { publishTimeout: '31s' } as const;
  assert.throws(() => play({ republisher }), refusal('publishTimeout'));
});

test('markDelivered has no effect if the schedule was replaced or another task run took it over', () => {
  const firing = anEntry({ state: 'firing', firing: { token: 'second', untilMs: 1 } });
  const { generation } = firing;
  assert.equal(markDelivered({ generation, token: 'first' })(firing, 2).answer, 'movedOn');
  assert.equal(markDelivered({ generation: 'other', token: 'second' })(firing, 2).answer, 'movedOn');
  assert.equal(markDelivered({ generation, token: 'second' })(firing, 2).answer, 'delivered');
});

test('a publish with an unknown result is repeated after the lease, with the same dedupId', async () => {
  const { clock, deliver, message, target, publishedAt, entry } = play();
  target.failOn(1, 'reply lost');
  await deliver(message({ scheduleKey: KEY, delay: '1' }));
  await clock.advance(120_000);
  assert.equal(new Set(target.published.map(({ attributes }) => attributes['dedupId'])).size, 1);
  assert.equal(target.published.length, 2);
  assert.ok(publishedAt[1]! >= publishedAt[0]! + 30_000);
  assert.equal(entry(KEY)?.state, 'delivered');
});

test('a scheduled message whose publish fails permanently is dead-lettered and never swept again', async () => {
  const { clock, deliver, message, sweep, dead, entry, target } = play();
  const attributes = { scheduleKey: KEY, delay: '1' };
  Object.assign(target, { publish: () => Promise.reject(new PermanentError('TOPIC_MISSING', 'gone')) });
  await deliver(message(attributes));
  await clock.advance(60_000);
  assert.deepEqual([dead.published.length, entry(KEY)?.state], [1, 'deadLettered']);
  await clock.advance(3_600_000);
  assert.equal((await sweep()).due, 0);
});

test('a scheduled message that fails its last queue attempt is recovered by the sweep', async () => {
  const { clock, deliver, message, tasks, dispatch, sweep, dead, target, published } = play({
    dispatches: false,
    republisher: { maxAttempts: 3 },
  });
  target.failOn(1, 'refused');
  await deliver(message({ scheduleKey: KEY, delay: '1' }));
  await clock.advance(1_000);
  assert.deepEqual(await clock.until(dispatch(tasks.created[0]!, 2)), { status: 409 });
  assert.equal(dead.published.length, 0);
  await clock.advance(700_000);
  assert.equal((await sweep()).done, 1);
  assert.deepEqual(await clock.until(dispatch(tasks.created[1]!)), { status: 204 });
  assert.deepEqual(published(), ['hello']);
});

test('a 90-day schedule creates no follow-up task after it is cancelled', async () => {
  const { clock, deliver, message, tasks } = play();
  await deliver(message({ scheduleKey: KEY, delay: String(90 * 86_400) }));
  await clock.advance(86_400_000);
  await deliver(message({ scheduleKey: KEY, cancel: 'true' }));
  await clock.advance(90 * 86_400_000);
  assert.deepEqual([tasks.created.length, tasks.pending()], [1, 0]);
});

test('a republisher without a ledger returns 409 for a task that needs a ledger', async () => {
  const { clock, deliver, message, tasks, target } = play({ dispatches: false });
  await deliver(message({ scheduleKey: KEY, delay: '1' }));
  await clock.advance(1_000);
  const ports = {
    publisher: target,
    queue: tasks,
    deadLetters: deadLettering(target, 'dead'),
  };
  const run = republish(ports, { allowedTopics: [TOPIC], clock, log: silent });
  assert.deepEqual(await clock.until(run({ body: tasks.created[0]!.body })), { status: 409 });
  assert.equal(target.published.length, 0);
});

test('a 90-day schedule is delivered even if the process clocks are five days ahead', async () => {
  const { clock, deliver, message, memory, schedules, sweep, published } = play({ skewMs: 5 * 86_400_000 });
  await deliver(message({ scheduleKey: KEY, delay: String(90 * 86_400) }));
  await memory.transact((tx) => schedules.put(tx, 'program', { data: 'P', delay: '90d' }));
  await clock.advance(60_000);
  const { done: recovered, refused } = await sweep();
  assert.deepEqual([recovered, refused], [1, 0]);
  await clock.advance(91 * 86_400_000);
  assert.deepEqual(published().toSorted(), ['P', 'hello']);
});

test('the sweep creates the task for a schedule whose writer crashed before afterCommit', async () => {
  const { clock, memory, schedules, sweep, published } = play();
  await memory.transact((tx) => schedules.put(tx, KEY, { data: 'P', delay: '5m' }));
  assert.equal((await sweep()).due, 0);
  await clock.advance(60_000);
  assert.deepEqual(await sweep(), { due: 1, done: 1, refused: 0, failed: 0, isWhole: true });
  assert.equal((await schedules.get(KEY))?.state, 'scheduled');
  await clock.advance(600_000);
  assert.deepEqual(published(), ['P']);
});

test('list filters and pages pending schedules, and get returns a schedule by key', async () => {
  const { memory, schedules, clock } = play();
  for (const [key, delay] of [
    ['a/1', '3m'],
    ['a/2', '1m'],
    ['b/1', '2m'],
  ] as const) {
    await memory.transact((tx) => schedules.put(tx, key, { data: key, delay }));
  }
  const keys = ({ schedules: found }: { schedules: readonly { key: string }[] }) =>
    found.map(({ key }) => key);
  assert.deepEqual(keys(await schedules.list({ prefix: 'a/' })), ['a/1', 'a/2']);
  const before = new Date(clock.now() + 180_000);
  const first = await schedules.list({ before, pageSize: 1 });
  const second = await schedules.list({ before, pageSize: 1, pageToken: first.nextPageToken! });
  assert.deepEqual([keys(first), keys(second), second.nextPageToken], [['a/2'], ['b/1'], undefined]);
  assert.deepEqual(await schedules.get('a/2'), {
    key: 'a/2',
    state: 'unscheduled',
    isPending: true,
    deliverAt: new Date(START + 60_000),
  });
  assert.equal(await schedules.get('none'), undefined);
  await assert.rejects(schedules.list({ pageSize: 0 }), refusal('pageSize'));
  await assert.rejects(schedules.list({ before: new Date(NaN) }), refusal('before'));
});

test('the schedules API rejects a reused slot, an invalid key and an invalid message', async () => {
  const { memory, schedules, tasks } = play();
  const within = <T>(work: Parameters<typeof memory.transact<T>>[0]) => memory.transact(work);
  await within(async (tx) => {
    const slot = await schedules.reserve(tx, KEY);
    assert.equal(slot.found, undefined);
    slot.cancel();
    assert.throws(() => slot.cancel(), { name: 'ConfigError', code: 'SLOT_USED' });
  });
  for (const key of ['', 'x'.repeat(1_025), '\ud800']) {
    await assert.rejects(
      within((tx) => schedules.cancel(tx, key)),
      { name: 'PermanentError', code: 'INVALID_MESSAGE', message: /^The schedule key is / },
    );
  }
  const bad = { data: 'x', attributes: { scheduleKey: 'other' } };
  await assert.rejects(
    within((tx) => schedules.put(tx, 'x', bad)),
    PermanentError,
  );
  const ancient = { data: 'x', deliverAt: new Date(START + 11 * 365 * 86_400_000) };
  await assert.rejects(
    within((tx) => schedules.put(tx, 'x', ancient)),
    PermanentError,
  );
  assert.equal(tasks.calls(), 0);
});
