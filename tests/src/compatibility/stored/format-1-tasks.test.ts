/** Delayed tasks and schedules written by release 65754f7. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { compose, silent } from 'pubsub-guarantees';
import { deadLettering } from 'pubsub-guarantees/dead-letters';
import { delay, republish } from 'pubsub-guarantees/delay';
import { schedules, sweepSchedules } from 'pubsub-guarantees/schedules';
import { firestoreLedger } from 'pubsub-guarantees/schedules/firestore';
import type { Task } from 'pubsub-guarantees/tasks';
import { memoryPublisher, memoryTasks } from 'pubsub-guarantees/testing';
import { BINARY, CONSUMER, HOUR, LARGE, message, MINUTE, SOURCE, START, TOPIC } from './format-1-scenario.ts';
import { publishedData, recordedTask, upgradedState } from './format-1-state.ts';

const DUE = START + HOUR;

async function open(t: TestContext) {
  const state = await upgradedState(t);
  const { firestore, clock, payloads, publisher } = state;
  const queue = memoryTasks({ clock });
  const ledger = firestoreLedger(firestore, { clock });
  const letters = memoryPublisher();
  const deadLetters = deadLettering(letters, 'dead-letters');
  const options = { allowedTopics: [TOPIC], ledger, payloads, clock, log: silent };
  const handleTask = republish({ publisher, queue, deadLetters }, options);
  return {
    ...state,
    queue,
    stage: compose(state.handler, [delay(queue, { clock, topic: TOPIC, ledger, payloads })]),
    program: schedules(ledger, queue, { clock, topic: TOPIC, consumer: CONSUMER, source: SOURCE }),
    sweep: () => sweepSchedules(ledger, queue, { clock })(state.context()),
    /** Dispatches a task as Cloud Tasks would: at its schedule time or later. It must succeed. */
    dispatch: async (task: Task | undefined): Promise<void> => {
      assert.ok(task);
      clock.set(Math.max(clock.now(), task.scheduleTimeMs));
      const { status } = await handleTask({ body: task.body });
      assert.ok(status < 300, `The republisher returned ${status}.`);
      assert.deepEqual(letters.published, []);
    },
  };
}

test('format 1 tasks publish small, large and retried messages unchanged', async (t) => {
  const { dispatch, publisher } = await open(t);
  for (const label of ['small', 'large', 'retry']) await dispatch(recordedTask(label));
  assert.deepEqual(publishedData(publisher).slice(1), [LARGE, 'retry']);
  const [small, , retried] = publisher.published;
  assert.deepEqual(
    [small?.topic, small?.data, small?.orderingKey, small?.attributes['colour']],
    [TOPIC, BINARY, 'k', 'grün'],
  );
  assert.equal(retried?.attributes['retryAttempt'], '1');
});

test('a format 1 task that runs before its due time creates the next task instead of publishing', async (t) => {
  const { dispatch, queue, publisher, clock } = await open(t);
  await dispatch(recordedTask('distant'));
  assert.deepEqual(publisher.published, []);
  await dispatch(queue.created[0]);
  assert.deepEqual(publishedData(publisher), ['distant']);
  assert.equal(clock.now(), START + 45 * 24 * HOUR);
});

test('pending format 1 schedules fire once, and ended schedules do not fire', async (t) => {
  const { dispatch, publisher } = await open(t);
  const pending = ['scheduled', 'scheduled-large', 'keyless', 'replacement', 'firing'];
  const ended = ['replaced', 'cancelled', 'delivered', 'dead-lettered'];
  for (const label of [...pending, ...ended, ...pending]) await dispatch(recordedTask(label));
  assert.deepEqual(publishedData(publisher), ['scheduled', LARGE, 'keyless', 'replacement', 'firing']);
});

test('format 1 schedules keep their states and are listed by key and by due time', async (t) => {
  const { program } = await open(t);
  const states = { delivered: 'delivered', 'dead-lettered': 'deadLettered', refused: 'refused' };
  for (const [key, state] of Object.entries(states)) assert.equal((await program.get(key))?.state, state);
  const byKey = await program.list({ prefix: 'sch' });
  assert.deepEqual(
    byKey.schedules.map(({ key, deliverAt }) => [key, deliverAt?.getTime()]),
    [
      ['scheduled', DUE],
      ['scheduled-large', DUE],
    ],
  );
  const byDueTime = await program.list({ before: new Date(DUE - MINUTE) });
  assert.deepEqual(
    byDueTime.schedules.map(({ key }) => key),
    ['firing'],
  );
});

test('a format 1 schedule can be cancelled or replaced', async (t) => {
  const { firestore, program, stage, context, clock, queue, dispatch, publisher } = await open(t);
  const cancel = async (key: string) =>
    (await firestore.runTransaction((transaction) => program.cancel(transaction, key))).answer;
  assert.equal(await cancel('scheduled-large'), 'cancelled');
  assert.equal(await cancel('firing'), 'tooLate');
  // Cancelling is too late, because the previous schedule for this key may still be publishing.
  assert.equal(await cancel('replaced'), 'tooLate');
  const newer = message('newer', { scheduleKey: 'scheduled', delay: '7200' });
  await stage({ ...newer, publishTime: new Date(clock.now()) }, context());
  for (const task of [recordedTask('scheduled'), recordedTask('scheduled-large'), ...queue.created]) {
    await dispatch(task);
  }
  assert.deepEqual(publishedData(publisher), ['newer']);
});

test('a redelivery does not revive a cancelled format 1 schedule', async (t) => {
  const { stage, context, queue, program } = await open(t);
  await stage(message('cancelled', { scheduleKey: 'cancelled', delay: '3600' }), context());
  assert.deepEqual(queue.created, []);
  assert.equal((await program.get('cancelled'))?.state, 'cancelled');
});

test('the sweep creates tasks for format 1 schedules whose task is missing', async (t) => {
  const { sweep, clock, queue, dispatch, publisher } = await open(t);
  clock.set(clock.now() + 2 * MINUTE);
  await sweep();
  assert.deepEqual(
    queue.created.map(({ scheduleTimeMs }) => scheduleTimeMs),
    [DUE],
  );
  await dispatch(queue.created[0]);
  assert.deepEqual(publishedData(publisher), ['unscheduled']);

  clock.set(DUE + HOUR);
  await sweep();
  for (const task of queue.created.slice(1)) await dispatch(task);
  assert.deepEqual(publishedData(publisher).toSorted(), [
    'firing',
    'keyless',
    LARGE,
    'replacement',
    'scheduled',
    'unscheduled',
  ]);
});
