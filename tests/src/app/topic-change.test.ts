/** The messages of "Change a subscriber's topic" in docs/deploy/changes.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PermanentError } from 'pubsub-guarantees/app';
import { until } from 'pubsub-guarantees-emulator';
import { open, settled, stackState, startSuite, takeDeadLetters } from './suite.ts';

const { dev, pubsub } = await startSuite(`topics: { orders-v2: {} }
subscribers:
  billing: { topic: orders, once: true, later: true, inOrder: true }
`);

test('a subscriber on a new topic keeps its records, schedules, streams and dead letters', async (t) => {
  const handled: string[] = [];
  const start = (topic: string) => {
    const app = open(t, { subscribers: { billing: { topic } } });
    app.subscribe('billing', (message) => {
      if (message.json() === 'broken') throw new PermanentError('BROKEN', 'Broken.');
      handled.push(message.json());
    });
    return app;
  };
  const oldApp = start('orders');
  await oldApp.publish('orders', 'event', { dedupId: 'evt_1' });
  await oldApp.publish('orders', 'change 1', { sequenceKey: 'a', sequence: 1 });
  for (const key of ['canceled', 'kept'])
    await oldApp.publish('orders', key, { scheduleKey: key, delay: '14d' });
  await settled(2);
  await oldApp.publish('orders', 'broken');
  await until(() => oldApp.problems.some((line) => line.includes('dead-lettered')));
  await oldApp.close();

  // deploy/checks/src/topic-change.check.ts shows that `deploy` replaces only this subscription.
  await pubsub.subscription('billing').delete();
  await pubsub.topic('orders-v2').createSubscription('billing');

  const newApp = start('orders-v2');
  assert.deepEqual(await takeDeadLetters('billing', 1), ['"broken": BROKEN']);
  await newApp.publish('orders-v2', 'event', { dedupId: 'evt_1' });
  await newApp.publish('orders-v2', 'change 2', { sequenceKey: 'a', sequence: 2 });
  await newApp.publish('orders-v2', undefined, { scheduleKey: 'canceled', cancel: true });
  await until(async () => (await stackState()).unacked === 0);
  await dev.advance('14d');
  await settled();
  assert.deepEqual(handled.toSorted(), ['change 1', 'change 2', 'event', 'kept']);
});
