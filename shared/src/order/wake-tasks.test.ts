import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memoryTasks } from '../tasks/memory.ts';
import type { Log } from '../core/log.ts';
import { silent } from '../core/log.ts';
import { virtualClock } from '../testing/virtual-clock.ts';
import { readWake, wakeTasks } from './wake.ts';

function setUp(log: Log = silent) {
  const clock = virtualClock();
  const queue = memoryTasks({ clock });
  return { clock, queue, tasks: wakeTasks(queue, { consumer: 'c', clock, log }) };
}

test('wake-up requests for the same stream and second create one task, which is never early', async () => {
  const { clock, queue, tasks } = setUp();
  const now = Math.ceil(clock.now() / 1_000) * 1_000;
  for (const atMs of [now + 1_001, now + 1_999, now + 2_000])
    await tasks.wake({ source: 's', key: 'k' }, atMs);
  assert.deepEqual(
    queue.created.map(({ scheduleTimeMs }) => scheduleTimeMs - now),
    [2_000],
  );
  await tasks.wake({ source: 's', key: 'k' }, now + 2_001);
  await tasks.wake({ source: 's', key: 'other' }, now + 2_000);
  await tasks.wake({ source: 'another', key: 'k' }, now + 2_000);
  assert.equal(queue.created.length, 4);
  assert.deepEqual(
    queue.created.slice(2).map(({ body }) => readWake(body)),
    [
      { consumer: 'c', source: 's', key: 'other' },
      { consumer: 'c', source: 'another', key: 'k' },
    ],
  );
});

test('a wake-up that is too far in the future for the task queue is scheduled 29 days ahead', async () => {
  const { clock, queue, tasks } = setUp();
  await tasks.wake({ source: 's', key: 'k' }, clock.now() + 365 * 86_400_000);
  assert.equal(Math.round(((queue.created[0]?.scheduleTimeMs ?? 0) - clock.now()) / 86_400_000), 29);
});

test('wakeTasks logs a warning and does not reject if the queue rejects the task', async () => {
  const warnings: string[] = [];
  const { queue, tasks } = setUp({ ...silent, warn: (text) => void warnings.push(text) });
  queue.failOn(1, 'refused');
  await tasks.wake({ source: 's', key: 'k' }, 0);
  assert.deepEqual(warnings, [
    'Could not schedule a wake-up for the stream. A sweep will retry the stream instead.',
  ]);
});

test('settled() resolves only after all requested wake-up tasks are stored', async () => {
  const clock = virtualClock();
  let stored = 0;
  const queue = {
    overheadBytes: 0,
    create: () =>
      new Promise<'created'>((resolve) => {
        clock.after(500, () => {
          stored += 1;
          resolve('created');
        });
      }),
  };
  const tasks = wakeTasks(queue, { consumer: 'c', clock, log: silent });
  await tasks.settled();
  void tasks.wake({ source: 's', key: 'k' }, 0);
  void tasks.wake({ source: 's', key: 'k' }, 1_000);
  await clock.until(tasks.settled());
  assert.equal(stored, 2);
});

test('readWake throws UNREADABLE_WAKE for a body that is not a wake-up', () => {
  for (const body of [
    '',
    'x',
    '[]',
    'null',
    '{"v":3,"consumer":"c","source":"s","key":"k"}',
    '{"v":1,"consumer":"c"}',
    '{"v":2,"consumer":"c","key":"k"}',
    '{"v":2,"consumer":"c","source":"s","key":""}',
  ]) {
    assert.throws(() => readWake(Buffer.from(body)), { code: 'UNREADABLE_WAKE' }, body);
  }
});

test('readWake returns an empty source subscription for a task body in format version 1', () => {
  const body = Buffer.from('{"v":1,"consumer":"c","key":"k"}');
  assert.deepEqual(readWake(body), { consumer: 'c', source: '', key: 'k' });
});
