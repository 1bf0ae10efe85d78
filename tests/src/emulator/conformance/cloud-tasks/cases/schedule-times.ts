/** CreateTask: validation of schedule times, and dispatch at the schedule time. */
import assert from 'node:assert/strict';
import { createTask, later, openQueue, refused, seconds, section, type TasksCase } from '../section.ts';
import { METHODS, QUOTAS, TASK } from '../sources.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

const of = section('Creating tasks: schedule times');
const FAR = /Schedule time must be no more than 720h in the future\./;

export const scheduleCases: readonly TasksCase[] = [
  of('CreateTask sets the schedule time to now if it is absent', METHODS, async (world) => {
    await openQueue(world);
    assert.equal(Number((await createTask(world)).scheduleTime.seconds) * 1_000, world.now());
  }),
  of('CreateTask sets the schedule time to now if it is in the past', METHODS, async (world) => {
    await openQueue(world);
    const { scheduleTime } = await createTask(world, { scheduleTime: seconds(1_000) });
    assert.equal(Number(scheduleTime.seconds) * 1_000, world.now());
  }),
  of('CreateTask accepts a schedule time 720 hours ahead', QUOTAS, async (world) => {
    await openQueue(world);
    await createTask(world, { scheduleTime: later(world, 720 * HOUR_MS) });
  }),
  of('CreateTask rejects a schedule time more than 720 hours ahead', QUOTAS, async (world) => {
    await openQueue(world);
    await refused(
      createTask(world, { scheduleTime: later(world, 720 * HOUR_MS + 1_000) }),
      'INVALID_ARGUMENT',
      FAR,
    );
  }),
  of('CreateTask rejects a schedule time ten years ahead instead of clamping it', QUOTAS, async (world) => {
    await openQueue(world);
    await refused(createTask(world, { scheduleTime: later(world, 3_650 * DAY_MS) }), 'INVALID_ARGUMENT', FAR);
  }),
  of('a task is dispatched at its schedule time, and not before', METHODS, async (world) => {
    await openQueue(world);
    await createTask(world, { scheduleTime: later(world, 60_000) });
    await world.pass(59_999);
    assert.equal(world.target.received.length, 0, 'dispatched before the schedule time');
    await world.pass(1);
    assert.equal(world.target.received.length, 1, 'not dispatched at the schedule time');
  }),
  of(
    'a task 30 days ahead is dispatched on time, although many runtimes limit timers to 24.8 days',
    QUOTAS,
    async (world) => {
      await openQueue(world);
      await createTask(world, { scheduleTime: later(world, 30 * DAY_MS) });
      await world.pass(30 * DAY_MS - 1);
      assert.equal(world.target.received.length, 0, 'dispatched before the schedule time');
      await world.pass(1);
      assert.equal(world.target.received.length, 1, 'not dispatched at the schedule time');
    },
  ),
  of('CreateTask truncates the schedule time to microseconds', TASK, async (world) => {
    await openQueue(world);
    const { seconds: whole = '' } = later(world, 5_000) as { seconds?: string };
    const { scheduleTime } = await createTask(world, { scheduleTime: { seconds: whole, nanos: 1_999 } });
    assert.equal(scheduleTime.nanos, 1_000);
  }),
  of('CreateTask truncates the creation time to seconds', TASK, async (world) => {
    await openQueue(world);
    await world.pass(900);
    const { createTime } = await createTask(world, { scheduleTime: later(world, 5_000) });
    assert.deepEqual(createTime, { seconds: String(Math.floor(world.now() / 1_000)), nanos: 0 });
  }),
  of('CreateTask rejects a schedule time that is not a valid timestamp', TASK, async (world) => {
    await openQueue(world);
    await refused(createTask(world, { scheduleTime: { seconds: '253402300800' } }), 'INVALID_ARGUMENT');
    await refused(createTask(world, { scheduleTime: { seconds: '1', nanos: -1 } }), 'INVALID_ARGUMENT');
  }),
];
