/** Tasks whose route, attempts or cancellation must survive an upgrade. */
import assert from 'node:assert/strict';
import type { Firestore } from '@google-cloud/firestore';
import { ack, guarded, type Handler, type Publisher, retry, silent } from 'pubsub-guarantees';
import { deadLettering } from 'pubsub-guarantees/dead-letters';
import { delay, republish, retryLater } from 'pubsub-guarantees/delay';
import { firestoreLedger } from 'pubsub-guarantees/schedules/firestore';
import type * as CanceledRetries from '#shared/delay/canceled-retries.ts';
import {
  collectInto,
  importSource,
  message,
  PROJECT,
  type Run,
  type Scenario,
  SOURCE,
  textOf,
  topic,
} from '../scenario.ts';
import { drainTasks, guard, RETURN_TOPIC, runTask } from './flow-control.ts';

type Stores = Readonly<{ firestore: Firestore; advance(milliseconds: number): void }>;

const DAY_MS = 86_400_000;
const FROM = topic('orders');
const RETURN_SUBSCRIPTION = `projects/${PROJECT}/subscriptions/shop-return`;

function pipeline({ firestore }: Stores, run: Run, returnTopic: string, handler: Handler): Handler {
  const { clock, publisher } = run;
  return guarded(handler, {
    publisher,
    deadLetterTopic: topic('dead'),
    ...(returnTopic !== FROM && { returnSubscription: RETURN_SUBSCRIPTION }),
    later: delay(run.queue, { clock, topic: returnTopic, ledger: firestoreLedger(firestore, { clock }) }),
  });
}

const republisher = ({ firestore }: Stores, run: Run, publisher: Publisher) =>
  republish(
    { publisher, queue: run.queue, deadLetters: deadLettering(run.publisher, topic('dead')) },
    {
      clock: run.clock,
      maxAttempts: 100,
      log: silent,
      ledger: firestoreLedger(firestore, { clock: run.clock }),
      allowedTopics: [FROM, RETURN_TOPIC],
    },
  );

export const pipelineReturnsScenario: Scenario<Stores> = {
  name: 'pipeline-returns',
  outcome:
    "a pipeline's task and schedules that name its input topic arrive once after it gets a return topic",
  sinceFormat: 18,

  async write(stores, run) {
    const handle = pipeline(stores, run, FROM, async () => ack());
    for (const [id, attributes] of Object.entries({
      task: { delay: '1h' },
      schedule: { delay: '1h', scheduleKey: 'once' },
      recurring: { scheduleCron: '0 9 * * *', scheduleKey: 'daily' },
    }))
      assert.deepEqual(await handle(message(run, id, attributes), run.context()), ack('scheduled'));
  },

  async resume(stores, run, { tasks }) {
    const { clock, publisher, queue } = run;
    const handled: string[] = [];
    const handle = pipeline(stores, run, RETURN_TOPIC, collectInto(handled));
    const finished = new Set<object>();
    for (const expected of [['recurring', 'schedule', 'task'], ['recurring'], ['recurring']]) {
      stores.advance(DAY_MS);
      for (const task of [...tasks, ...queue.created]) {
        if (finished.has(task) || task.scheduleTimeMs > clock.now()) continue;
        finished.add(task);
        const dispatch = republisher(stores, run, publisher);
        assert((await dispatch({ body: task.body, etaMs: task.scheduleTimeMs })).status < 300);
      }
      for (const sent of publisher.published.filter((each) => !finished.has(each))) {
        finished.add(sent);
        const subscription = sent.topic === FROM ? SOURCE : RETURN_SUBSCRIPTION;
        const returned = { ...message(run, String(finished.size), sent.attributes), subscription };
        await handle({ ...returned, data: Buffer.from(sent.data) }, run.context());
      }
      assert.deepEqual(handled.splice(0).toSorted(), expected);
    }
    assert.equal(publisher.published.length, 5);
  },
};

async function subscriber({ firestore }: Stores, run: Run, handler: Handler): Promise<Handler> {
  // Only `guarantees()` exposes this stage, and it needs a queue on a server.
  const { withCanceledRetries } = await importSource<typeof CanceledRetries>('delay/canceled-retries.ts');
  const { clock, queue } = run;
  const ledger = firestoreLedger(firestore, { clock });
  return guard(run, handler, {
    retryLater: retryLater(queue, { clock, topic: RETURN_TOPIC, after: ['1h'] }),
    later: withCanceledRetries(delay(queue, { clock, topic: RETURN_TOPIC, ledger }), ledger, clock),
  });
}

export const canceledRetriesScenario: Scenario<Stores> = {
  name: 'canceled-retries',
  outcome: "a recorded cancellation stops a failed reminder's retry, and no other",
  sinceFormat: 18,

  async write(stores, run) {
    const handle = await subscriber(stores, run, async () => retry(new Error('HTTP 503')));
    for (const scheduleKey of ['canceled', 'kept'])
      await handle(message(run, scheduleKey, { scheduleKey, delay: '1m' }), run.context());
    for (const task of run.queue.created.slice()) await runTask(stores, run, task, handle, task.name);
    stores.advance(60_000);
    await handle(message(run, 'cancellation', { scheduleKey: 'canceled', cancel: 'true' }), run.context());
  },

  async resume(stores, run, { tasks }) {
    const handled: string[] = [];
    const retries = tasks.slice(2);
    assert.equal(retries.length, 2);
    const handle = await subscriber(stores, run, collectInto(handled));
    await drainTasks(stores, run, { tasks: retries, messages: [] }, handle);
    assert.deepEqual(handled, ['kept']);
  },
};

const REJECTING: Publisher = { publish: () => Promise.reject(new Error('The publish failed.')) };

export const renewedTasksScenario: Scenario<Stores> = {
  name: 'renewed-tasks',
  outcome: 'a renewed task keeps its failed attempts, so it becomes a dead letter at the limit',
  sinceFormat: 18,

  async write(stores, run) {
    const handle = pipeline(stores, run, RETURN_TOPIC, async () => ack());
    await handle(message(run, 'failing', { delay: '1h' }), run.context());
    stores.advance(2 * DAY_MS);
    const [task] = run.queue.created;
    assert(task);
    await republisher(stores, run, REJECTING)({ body: task.body, retryCount: 50 });
    assert.equal(run.queue.created.length, 2);
  },

  async resume(stores, run, { tasks: [, renewed] }) {
    assert(renewed);
    await republisher(stores, run, REJECTING)({ body: renewed.body, retryCount: 50 });
    assert.deepEqual(run.publisher.published.map(textOf), ['failing']);
  },
};
