/** Tests a large message whose payload is used by two deliveries, or by two runs of its task. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { codeOf, PermanentError, storeUnavailable } from '#shared/core/errors.ts';
import { memoryPayloads } from '#shared/payload/memory.ts';
import { DONE_CONTENT_RETENTION_MS } from '#shared/payload/payload-store.ts';
import { virtualClock } from '#shared/testing/virtual-clock.ts';
import { play, reasonOf, START } from './play.ts';

const LARGE = 'x'.repeat(200_000);
const rejectTask = () => Promise.reject(new PermanentError('TASK_REFUSED', 'no'));

function setUp(attributes: Record<string, string> = { scheduleKey: 'k' }) {
  const storeClock = virtualClock(START);
  const payloads = { ...memoryPayloads({ clock: storeClock }) };
  const stage = play({ payloads, dispatches: false });
  const message = stage.message({ ...attributes, delay: '1' }, LARGE);
  const { put } = payloads;
  /** Runs `race` between storing the payload and writing the entry, for the next `times` attempts. */
  const afterPut = (race: () => Promise<unknown>, times = 1): void => {
    const racingPut: typeof put = async (...args) => {
      payloads.put = put;
      const result = await put(...args);
      await race();
      if (times > 1) afterPut(race, times - 1);
      return result;
    };
    payloads.put = racingPut;
  };
  const deleteReleased = async () => {
    await storeClock.advance(DONE_CONTENT_RETENTION_MS + 1);
    await payloads.sweep({ signal: new AbortController().signal });
  };
  return {
    ...stage,
    deleteReleased,
    payloads,
    afterPut,
    schedule: () => stage.handle(message),
    /** Deletes the released payloads first, so that a wrong release loses the message. */
    runTask: async () => {
      await deleteReleased();
      await stage.clock.advance(600_000);
      return (await stage.dispatch(stage.tasks.created[0]!)).status;
    },
  };
}

for (const rejections of [1, 3]) {
  test(`a large message is delivered although the queue rejects ${rejections} of its concurrent deliveries`, async (t) => {
    const { afterPut, schedule, tasks, runTask, published } = setUp();
    afterPut(() => {
      t.mock.method(tasks, 'create', rejectTask, { times: 1 });
      return schedule();
    }, rejections);
    let outcome = await schedule();
    if (rejections === 3) {
      assert.equal(outcome.kind === 'retry' && codeOf(outcome.error), 'SCHEDULE_CONTENTION');
      outcome = await schedule();
    }
    assert.deepEqual([reasonOf(outcome), await runTask(), published().length], ['scheduled', 204, 1]);
  });
}

test('a slow delivery keeps the payload of a schedule that has started to fire', async (t) => {
  const { afterPut, schedule, target, runTask, published } = setUp();
  t.mock.method(target, 'publish', () => Promise.reject(storeUnavailable('down')), { times: 1 });
  afterPut(() => schedule().then(runTask));
  assert.equal(reasonOf(await schedule()), 'duplicate');
  assert.deepEqual([await runTask(), published().length], [204, 1]);
});

test('a dead letter waits until its payload can be read', async (t) => {
  const { schedule, payloads, target, dead, runTask } = setUp({});
  await schedule();
  t.mock.method(target, 'publish', () => Promise.reject(new PermanentError('PUBLISH_REFUSED', 'schema')));
  // The first read is for the publish, and the second read is for the dead letter.
  t.mock
    .method(payloads, 'get')
    .mock.mockImplementationOnce(() => Promise.reject(storeUnavailable('down')), 1);
  assert.deepEqual([await runTask(), dead.published.length], [409, 0]);
  await runTask();
  assert.deepEqual(
    dead.published.map(({ data }) => data.length),
    [LARGE.length],
  );
});

test('a rejected message is not dead-lettered if another run has published it and its payload is deleted', async (t) => {
  const { schedule, target, dead, tasks, dispatch, deleteReleased, runTask, published } = setUp({});
  await schedule();
  const rejectLate = async () => {
    t.mock.restoreAll();
    await dispatch(tasks.created[0]!);
    await deleteReleased();
    throw new PermanentError('PUBLISH_REFUSED', 'schema');
  };
  t.mock.method(target, 'publish', rejectLate);
  assert.deepEqual([await runTask(), published().length, dead.published.length], [204, 1, 0]);
});
