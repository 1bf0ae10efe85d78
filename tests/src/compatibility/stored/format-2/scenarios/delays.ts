import assert from 'node:assert/strict';
import type { Firestore } from '@google-cloud/firestore';
import { ack, silent } from 'pubsub-guarantees';
import { deadLettering } from 'pubsub-guarantees/dead-letters';
import { delay, republish } from 'pubsub-guarantees/delay';
import { firestorePayloads } from 'pubsub-guarantees/payload/firestore';
import { schedules, sweepSchedules } from 'pubsub-guarantees/schedules';
import { firestoreLedger } from 'pubsub-guarantees/schedules/firestore';
import type { Task } from 'pubsub-guarantees/tasks';
import { CONSUMER, message, type Run, type Scenario, SOURCE, textOf, topic } from '../scenario.ts';

export type Stores = Readonly<{ firestore: Firestore; advance(milliseconds: number): void }>;

const TOPIC = topic('events');
const DAY_MS = 86_400_000;
/** Too large for the task, so it goes to the payload store. */
const LARGE = 'large '.repeat(250);

export function connect(
  { firestore }: Stores,
  run: Run,
  publisher: Pick<Run['publisher'], 'publish'> = run.publisher,
) {
  const { clock, queue } = run;
  const ledger = firestoreLedger(firestore, { clock });
  const payloads = firestorePayloads(firestore, { clock });
  const stage = delay(queue, { clock, topic: TOPIC, ledger, payloads, maxTaskBytes: 1_500 })(async () =>
    ack(),
  );
  const republisher = republish(
    { publisher, queue, deadLetters: deadLettering(publisher, topic('dead')) },
    { clock, log: silent, ledger, payloads, allowedTopics: [TOPIC] },
  );
  return {
    ledger,
    stage,
    request: async (text: string, attributes: Record<string, string>) =>
      assert.equal((await stage(message(run, text, attributes), run.context())).kind, 'ack'),
    api: schedules(ledger, queue, { clock, consumer: CONSUMER, source: SOURCE, topic: TOPIC }),
    send: async (id: string, afterMs: number, attributes: Record<string, string> = {}, text = id) => {
      const deliverAt = new Date(clock.now() + afterMs).toISOString();
      const delivered = { ...message(run, id, { deliverAt, ...attributes }), data: Buffer.from(text) };
      assert.deepEqual(await stage(delivered, run.context()), ack('scheduled'));
    },
    dispatch: ({ body, scheduleTimeMs }: Task) => republisher({ body, etaMs: scheduleTimeMs }),
  };
}

export const delaysScenario: Scenario<Stores> = {
  name: 'delays',
  outcome: 'tasks and schedules are published when due, and schedules can be cancelled and replaced',

  async write(stores, run) {
    const { api, send, dispatch } = connect(stores, run);
    await send('delivered', 1_000, { scheduleKey: 'delivered' });
    await send('firing', 1_000, { scheduleKey: 'firing' });
    const [delivered, firing] = run.queue.created;
    assert(delivered && firing);
    stores.advance(2_000);
    await dispatch(delivered);
    await run.interrupt((hang) => connect(stores, run, { publish: hang }).dispatch(firing));

    await send('inline', DAY_MS, { colour: 'red' });
    await send('large', DAY_MS, {}, LARGE);
    await send('distant', 40 * DAY_MS);
    for (const key of ['kept', 'cancelled', 'replaced']) await send(key, DAY_MS, { scheduleKey: key });
    // The process stops after this commit, before it creates the task.
    const deliverAt = new Date(run.clock.now() + DAY_MS);
    await stores.firestore.runTransaction((transaction) =>
      api.put(transaction, 'taskless', { data: 'taskless', deliverAt }),
    );
  },

  async resume(stores, run, { tasks }) {
    const { clock, queue, publisher } = run;
    const { api, ledger, send, dispatch } = connect(stores, run);
    const pending = await api.list();
    for (const key of ['kept', 'taskless']) assert(pending.schedules.some((one) => one.key === key));
    const cancel = await stores.firestore.runTransaction((transaction) =>
      api.cancel(transaction, 'cancelled'),
    );
    assert.equal(cancel.answer, 'cancelled');
    await send('replacement', DAY_MS, { scheduleKey: 'replaced' });
    assert.equal((await sweepSchedules(ledger, queue, { clock })(run.context())).failed, 0);

    const dispatched = new Set<Task>();
    async function publishAfter(milliseconds: number): Promise<string[]> {
      stores.advance(milliseconds);
      const before = publisher.published.length;
      for (const task of [...tasks, ...queue.created]) {
        if (dispatched.has(task) || task.scheduleTimeMs > clock.now()) continue;
        dispatched.add(task);
        assert((await dispatch(task)).status < 300);
      }
      return publisher.published.slice(before).map(textOf).toSorted();
    }
    assert.deepEqual(await publishAfter(0), ['firing']);
    assert.deepEqual(await publishAfter(DAY_MS + 1_000), [
      'inline',
      'kept',
      LARGE,
      'replacement',
      'taskless',
    ]);
    assert.deepEqual(await publishAfter(29 * DAY_MS), []);
    assert.deepEqual(await publishAfter(10 * DAY_MS), ['distant']);
    assert.deepEqual([...new Set(publisher.published.map((sent) => sent.topic))], [TOPIC]);
    assert.equal(publisher.published.find((sent) => textOf(sent) === 'inline')?.attributes['colour'], 'red');
  },
};

/** In January, this is 08:00 UTC. */
const DAILY = { scheduleCron: '0 9 * * *', scheduleTimeZone: 'Europe/Warsaw' };

export const recurringScenario: Scenario<Stores> = {
  name: 'recurring',
  outcome: 'recurring schedules continue in their time zone, and can be cancelled and replaced',
  sinceFormat: 4,

  async write(stores, run) {
    const { request, dispatch } = connect(stores, run);
    for (const key of ['running', 'firing']) await request(key, { scheduleKey: key, ...DAILY });
    const [running, firing] = run.queue.created;
    assert(running && firing);
    stores.advance(DAY_MS / 3);
    await dispatch(running);
    // The process stops after it has published the occurrence, before it records that.
    await run.interrupt((hang) =>
      connect(stores, run, { publish: (sent) => run.publisher.publish(sent).then(hang) }).dispatch(firing),
    );
    stores.advance(1_000);
    for (const key of ['cancelled', 'replaced']) await request(key, { scheduleKey: key, ...DAILY });
  },

  async resume(stores, run, { tasks, messages }) {
    const { clock, queue, publisher } = run;
    const { request, dispatch } = connect(stores, run);
    await request('cancellation', { scheduleKey: 'cancelled', cancel: 'true' });
    await request('replacement', { scheduleKey: 'replaced', ...DAILY });

    // Finished tasks run again each day, and must publish nothing.
    for (const [day, texts] of [
      ['01', ['firing']],
      ['02', ['firing', 'replacement', 'running']],
      ['03', ['firing', 'replacement', 'running']],
    ] as const) {
      const before = publisher.published.length;
      for (const task of [...tasks, ...queue.created]) {
        if (task.scheduleTimeMs <= clock.now()) assert((await dispatch(task)).status < 300);
      }
      assert.deepEqual(
        publisher.published
          .slice(before)
          .map((sent) => `${textOf(sent)} ${sent.attributes['deliveredAfter']}`)
          .toSorted(),
        texts.map((text) => `${text} 2026-01-${day}T08:00:00.000Z`),
      );
      stores.advance(DAY_MS);
    }
    const dedupIds = publisher.published.map(({ attributes }) => attributes['dedupId']);
    assert.equal(
      dedupIds[0],
      messages.at(-1)?.attributes['dedupId'],
      'a repeated occurrence keeps its dedupId',
    );
    assert.equal(new Set(dedupIds).size, dedupIds.length);
  },
};

const FIRST_PUBLISH = '2026-01-01T00:00:00.000Z';

/** Delivers a change that was published again `afterMs` after the first publish, which all changes share. */
function sendTie(stores: Stores, run: Run, id: string, afterMs: number, attributes: Record<string, string>) {
  const change = message(run, id, { originPublishTime: FIRST_PUBLISH, ...attributes });
  const publishTime = new Date(Date.parse(FIRST_PUBLISH) + afterMs);
  return connect(stores, run).stage({ ...change, publishTime }, run.context());
}

export const scheduleTiesScenario: Scenario<Stores> = {
  name: 'schedule-ties',
  outcome: 'the later publish wins a tie with a schedule or a late cancellation, even with a lower ID',
  sinceFormat: 9,

  async write(stores, run) {
    await sendTie(stores, run, '1', 0, { scheduleKey: 'firing', delay: '1s' });
    stores.advance(2_000);
    const [firing] = run.queue.created;
    assert(firing);
    await run.interrupt((hang) => connect(stores, run, { publish: hang }).dispatch(firing));
    // This cancellation is too late, so its version is stored as `floor`.
    await sendTie(stores, run, '5', 2_000, { scheduleKey: 'firing', cancel: 'true' });
    await sendTie(stores, run, '6', 2_000, { scheduleKey: 'waiting', delay: '1h' });
  },

  async resume(stores, run, { tasks }) {
    const { dispatch } = connect(stores, run);
    const [firing] = tasks;
    assert(firing);
    await dispatch(firing);
    for (const [scheduleKey, higherId, lowerId] of [
      ['firing', '7', '3'],
      ['waiting', '8', '4'],
    ] as const) {
      const change = { scheduleKey, delay: '1h' };
      assert.deepEqual(await sendTie(stores, run, higherId, 1_000, change), ack('stale'));
      assert.deepEqual(await sendTie(stores, run, lowerId, 3_000, change), ack('scheduled'));
    }
    stores.advance(DAY_MS);
    for (const task of [...tasks, ...run.queue.created]) await dispatch(task);
    assert.deepEqual(run.publisher.published.map(textOf), ['1', '3', '4']);
  },
};
