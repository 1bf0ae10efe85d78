import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deadLettering } from '#shared/dead-letter/dead-lettering.ts';
import { PermanentError } from '#shared/core/errors.ts';
import { compose } from '#shared/core/compose.ts';
import type { Context } from '#shared/core/handler.ts';
import { silent } from '#shared/core/log.ts';
import { memoryPayloads } from '#shared/payload/memory.ts';
import type { PayloadRef, PayloadStore } from '#shared/payload/payload-store.ts';
import { memoryPublisher } from '#shared/testing/memory-publisher.ts';
import { virtualClock } from '#shared/testing/virtual-clock.ts';
import { play, reasonOf, SOURCE, START } from './play.ts';

/** The delay middleware with dead-lettering, and a queue that rejects every task until `repaired()` is called. */
function refusing(onDone: (payload: PayloadRef) => void = () => {}) {
  let way: 'refuses' | 'takes' | 'loses' = 'refuses';
  const ended: string[] = [];
  const store = memoryPayloads({ clock: virtualClock(START) });
  const payloads: PayloadStore = {
    ...store,
    async done(payload) {
      onDone(payload);
      ended.push(payload.id);
      return store.done(payload);
    },
  };
  const stage = play({
    payloads,
    wrapQueue: (tasks) => ({
      ...tasks,
      async create(task) {
        if (way === 'takes') return tasks.create(task);
        if (way === 'loses') return 'created';
        throw new PermanentError('TASK_REFUSED', 'does not take this task');
      },
    }),
  });
  const dead = memoryPublisher();
  const handler = compose((message) => stage.handle(message), [deadLettering(dead, 'dead-letters')]);
  const context = { consumer: 'delay', source: SOURCE, log: silent } as unknown as Context;
  const deliver = (message: ReturnType<typeof stage.message>) => handler(message, context);
  const set = (next: typeof way) => (): void => void (way = next);
  return {
    ...stage,
    dead,
    deliver,
    ended,
    repaired: set('takes'),
    refuse: set('refuses'),
    lose: set('loses'),
  };
}

test('a message whose task is rejected is retried until its dead letter is published', async () => {
  const { dead, deliver, message, entry } = refusing();
  const refused = message({ scheduleKey: 'k', delay: '60' });
  dead.failOn(1, 'refused');
  assert.match(reasonOf(await deliver(refused)), /^retry /);
  assert.equal(entry('k')?.state, 'refused');
  assert.match(reasonOf(await deliver(refused)), /^deadLetter /);
  assert.equal(dead.published.length, 1);
});

test('a message whose task was rejected is scheduled if it is redelivered after the queue is fixed', async () => {
  const { clock, dead, deliver, message, repaired, published } = refusing();
  const refused = message({ scheduleKey: 'k', delay: '60' });
  dead.failOn(1, 'refused');
  await deliver(refused);
  repaired();
  assert.equal(reasonOf(await deliver(refused)), 'scheduled');
  await clock.advance(60_000);
  assert.deepEqual([published(), dead.published], [['hello'], []]);
});

test('a redelivered message whose task was rejected is dropped if its key was cancelled meanwhile', async () => {
  const { clock, deliver, message, repaired, published, entry } = refusing();
  const refused = message({ scheduleKey: 'k', delay: '60' });
  await deliver(refused);
  await clock.advance(1_000);
  repaired();
  const cancel = message({ scheduleKey: 'k', cancel: 'true' });
  assert.equal(reasonOf(await deliver(cancel)), 'cancelled');
  assert.equal(reasonOf(await deliver(refused)), 'stale');
  await clock.advance(120_000);
  assert.deepEqual([published(), entry('k')?.state], [[], 'cancelled']);
});

test("a large message's stored payload is released if the queue rejects its task", async () => {
  const ended: string[] = [];
  const { deliver, message } = refusing(({ id }) => ended.push(id));
  await deliver(message({ scheduleKey: 'k', delay: '60' }, 'x'.repeat(200_000)));
  assert.equal(ended.length, 1);
});

/**
 * Extends the fixture whose queue rejects tasks. Adds a transactional `put`, and a sweep that records its log lines.
 */
function program() {
  const stage = refusing();
  const lines: (readonly [string, unknown])[] = [];
  const log = {
    ...silent,
    warn: (_: string, fields?: object) => void lines.push(['warn', fields]),
    error: (_: string, fields?: object) => void lines.push(['error', (fields as { event?: string }).event]),
  };
  const put = (data = 'hello') =>
    stage.memory.transact((tx) => stage.schedules.put(tx, 'k', { data, delay: '1h' }));
  return { ...stage, put, lines, sweepLogging: () => stage.sweep({ log }) };
}

test('the sweep marks a schedule whose task is rejected as refused, logs it and does not retry it', async () => {
  const { clock, put, lines, sweepLogging, schedules } = program();
  await put();
  await clock.advance(60_000);
  assert.deepEqual(await sweepLogging(), { due: 1, done: 0, refused: 1, failed: 0, isWhole: true });
  assert.deepEqual(lines, [['error', 'schedule_refused']]);
  const { schedules: listed } = await schedules.list();
  assert.deepEqual(
    listed.map(({ key, state, isPending }) => [key, state, isPending]),
    [['k', 'refused', false]],
  );
  await clock.advance(86_400_000);
  assert.deepEqual(await sweepLogging(), { due: 0, done: 0, refused: 0, failed: 0, isWhole: true });
  assert.equal(lines.length, 1);
});

test('afterCommit fails with TASK_REFUSED if the queue rejects the task, and the sweep skips it', async () => {
  const { clock, put, sweepLogging, schedules } = program();
  const change = await put();
  await assert.rejects(change.afterCommit(), { code: 'TASK_REFUSED' });
  assert.equal((await schedules.get('k'))?.state, 'refused');
  await clock.advance(3_600_000);
  assert.equal((await sweepLogging()).due, 0);
});

test('reopen delivers a refused schedule after the queue is fixed', async () => {
  for (const data of ['hello', 'x'.repeat(200_000)]) {
    const { clock, put, sweepLogging, schedules, repaired, published } = program();
    await put(data);
    await clock.advance(60_000);
    await sweepLogging();
    await assert.rejects(schedules.reopen('k'), { code: 'TASK_REFUSED' });
    assert.equal((await schedules.get('k'))?.state, 'refused');
    repaired();
    assert.equal(await schedules.reopen('k'), true);
    assert.equal(await schedules.reopen('k'), false, 'it has a task');
    await clock.advance(3_600_000);
    assert.deepEqual(published(), [data]);
    assert.equal(await schedules.reopen('k'), false, 'it is delivered');
  }
});

test('replacing or cancelling a schedule whose task was rejected releases its stored payload', async () => {
  for (const way of ['replace', 'cancel'] as const) {
    const { clock, put, sweepLogging, schedules, memory, repaired, published, ended } = program();
    await put('x'.repeat(200_000));
    await clock.advance(60_000);
    await sweepLogging();
    assert.equal(ended.length, 0);
    repaired();
    const change = await (way === 'replace'
      ? put('new')
      : memory.transact((tx) => schedules.cancel(tx, 'k')));
    await change.afterCommit();
    assert.equal(ended.length, 1);
    await clock.advance(7_200_000);
    assert.deepEqual(published(), way === 'replace' ? ['new'] : []);
  }
});

test('a schedule can be reopened if the queue rejects the replacement for its lost task', async () => {
  const { clock, deliver, message, repaired, refuse, lose, ...rest } = program();
  const { sweepLogging, schedules, entry, published } = rest;
  lose();
  await deliver(message({ scheduleKey: 'k', delay: '60' }));
  refuse();
  await clock.advance(3_600_000);
  assert.equal((await sweepLogging()).refused, 1);
  assert.deepEqual([entry('k')?.state, published()], ['refused', []]);
  repaired();
  assert.equal(await schedules.reopen('k'), true);
  await clock.advance(1_000);
  assert.deepEqual(published(), ['hello']);
});
