import assert from 'node:assert/strict';
import type { Firestore } from '@google-cloud/firestore';
import { ack, guarded, type Handler, type Publisher, retry, silent, TransientError } from 'pubsub-guarantees';
import { deadLettering } from 'pubsub-guarantees/dead-letters';
import { republish } from 'pubsub-guarantees/delay';
import { orderedDelivery } from 'pubsub-guarantees/order';
import { firestoreStreams } from 'pubsub-guarantees/order/firestore';
import { firestorePayloads } from 'pubsub-guarantees/payload/firestore';
import { forward } from 'pubsub-guarantees/publish';
import { sweepSchedules } from 'pubsub-guarantees/schedules';
import { firestoreLedger } from 'pubsub-guarantees/schedules/firestore';
import type { Task } from 'pubsub-guarantees/tasks';
import {
  collectInto,
  DOWNTIME_MS,
  message,
  PROJECT,
  type Run,
  type Scenario,
  SOURCE,
  textOf,
  topic,
} from '../scenario.ts';

type Stores = Readonly<{ firestore: Firestore; advance(milliseconds: number): void }>;

const MINUTE_MS = 60_000;
const RETURN_TOPIC = topic('shop-return');
const RETURN_SUBSCRIPTION = `projects/${PROJECT}/subscriptions/shop-return`;
/** Too large for the task, so it goes to the payload store. */
const LARGE = 'large '.repeat(250);

async function connectDebounce({ firestore }: Stores, run: Run, handler: Handler) {
  const { debounce } = await import('pubsub-guarantees/policies');
  const { clock, queue } = run;
  const ledger = firestoreLedger(firestore, { clock });
  const payloads = firestorePayloads(firestore, { clock });
  const stores = { clock, ledger, payloads };
  const burst = { key: 'attribute:product', wait: '10m', maxWait: '12m' } as const;
  const handle = guarded(handler, {
    publisher: run.publisher,
    deadLetterTopic: topic('dead'),
    returnSubscription: RETURN_SUBSCRIPTION,
    debounce: debounce(queue, { ...stores, ...burst, topic: RETURN_TOPIC, maxTaskBytes: 1_500 }),
  });
  return {
    handle,
    sweep: () => sweepSchedules(ledger, queue, { clock })(run.context()),
    /** Delivers a message whose debounce key is the first word of `id`. */
    send: async (id: string, { text = id, ageMs = 0 } = {}): Promise<void> => {
      const sent = message(run, id, { product: id.split(' ')[0] ?? '' });
      const delivered = { ...sent, data: Buffer.from(text), publishTime: new Date(clock.now() - ageMs) };
      assert.equal((await handle(delivered, run.context())).kind, 'ack');
    },
    dispatch: ({ body, scheduleTimeMs }: Task, publisher: Publisher = run.publisher) =>
      republish(
        { publisher, queue, deadLetters: deadLettering(publisher, topic('dead')) },
        { ...stores, log: silent, allowedTopics: [RETURN_TOPIC] },
      )({ body, etaMs: scheduleTimeMs }),
  };
}

export const debounceScenario: Scenario<Stores> = {
  name: 'debounce',
  outcome: 'the last message of each burst is delivered, and an open burst keeps its deadline',
  sinceFormat: 3,

  async write(stores, run) {
    const { send, dispatch } = await connectDebounce(stores, run, async () => ack());
    for (const id of ['returning', 'firing']) await send(id);
    const [returning, firing] = run.queue.created;
    assert(returning && firing);
    stores.advance(10 * MINUTE_MS);
    await dispatch(returning);
    await run.interrupt((hang) => dispatch(firing, { publish: hang }));

    for (const id of ['single', 'burst 1', 'open 1']) await send(id);
    await send('large', { text: LARGE });
    stores.advance(MINUTE_MS);
    await send('burst 2');
  },

  // The unfinished debounce bursts began six minutes ago, so they reach their `maxWait` in another six minutes.
  async resume(stores, run, { messages, tasks }) {
    const { clock, queue, publisher } = run;
    const handled: string[] = [];
    const { handle, send, sweep, dispatch } = await connectDebounce(stores, run, collectInto(handled));
    await send('open 2');
    await send('burst older', { ageMs: 5.5 * MINUTE_MS });

    const finished = new Set<object>();
    async function handledAfter(milliseconds: number): Promise<string[]> {
      stores.advance(milliseconds);
      for (const task of [...tasks, ...queue.created]) {
        if (finished.has(task) || task.scheduleTimeMs > clock.now()) continue;
        finished.add(task);
        assert((await dispatch(task)).status < 300);
      }
      for (const sent of [...messages, ...publisher.published]) {
        if (finished.has(sent)) continue;
        finished.add(sent);
        assert.equal(sent.topic, RETURN_TOPIC);
        const returned = { ...message(run, 'returned', sent.attributes), data: Buffer.from(sent.data) };
        await handle({ ...returned, subscription: RETURN_SUBSCRIPTION }, run.context());
      }
      return handled.splice(0).toSorted();
    }
    assert.deepEqual(await handledAfter(0), ['firing', 'returning']);
    assert.deepEqual(await handledAfter(4 * MINUTE_MS), [LARGE, 'single']);
    assert.deepEqual(await handledAfter(MINUTE_MS), ['burst 2']);
    assert.deepEqual(await handledAfter(MINUTE_MS), ['open 2']);
    assert.equal((await sweep()).failed, 0);
    assert.deepEqual(await handledAfter(60 * MINUTE_MS), []);
  },
};

/** Returns a function that delivers one version of a key. */
async function connectLatest(
  { firestore }: Stores,
  run: Run,
  tieOptions: Readonly<{ onTie?: 'lastPublished' }> = {},
) {
  const { latest } = await import('pubsub-guarantees/policies');
  const { firestoreLatest } = await import('pubsub-guarantees/policies/firestore');
  const { clock } = run;
  const store = firestoreLatest(firestore, { clock, callTimeout: '60s' });
  const options = { clock, key: ['attribute:shop', 'attribute:id'], version: 'attribute:version' } as const;
  return (handler: Handler, id: string, version: string, text = `${id} ${version}`, ageMs = 0) =>
    latest(store, { ...options, ...tieOptions, waitBudget: '0s', lease: id === 'live' ? '1h' : '30s' })(
      handler,
    )(
      { ...message(run, text, { shop: 'berlin', id, version }), publishTime: new Date(clock.now() - ageMs) },
      run.context(),
    );
}

const TIME = '2026-01-01T00:00:00.000000002Z';

export const latestScenario: Scenario<Stores> = {
  name: 'latest',
  outcome: 'older versions are dropped, an unfinished version runs again, and a live lease is respected',
  sinceFormat: 3,

  async write(stores, run) {
    const deliver = await connectLatest(stores, run);
    await deliver(async () => ack(), 'done', '5');
    await deliver(async () => ack(), 'timed', TIME);
    await deliver(async () => retry(new TransientError('DOWN', 'The service is down.')), 'failed', '5');
    for (const id of ['crashed', 'live']) await run.interrupt((hang) => deliver(hang, id, '5'));
  },

  async resume(stores, run) {
    const deliver = await connectLatest(stores, run);
    const handled: string[] = [];
    const handler = collectInto(handled);
    for (const id of ['done', 'failed', 'crashed', 'live']) {
      assert.deepEqual(await deliver(handler, id, '4'), ack('stale'));
    }
    assert.deepEqual(await deliver(handler, 'timed', TIME.replace('2Z', '1Z')), ack('stale'));
    assert.deepEqual(await deliver(handler, 'done', '5'), ack('duplicate'));
    assert.equal((await deliver(handler, 'done', '5', 'other data')).kind, 'deadLetter');
    assert.equal((await deliver(handler, 'live', '6')).kind, 'retry');
    for (const id of ['failed', 'crashed']) await deliver(handler, id, '5');
    await deliver(handler, 'done', '6');
    assert.deepEqual(handled, ['failed 5', 'crashed 5', 'done 6']);
  },
};

export const tiesScenario: Scenario<Stores> = {
  name: 'ties',
  outcome: 'a tie keeps its winner, its losers and its publish time, and a version keeps its decimals',
  sinceFormat: 4,

  async write(stores, run) {
    const deliver = await connectLatest(stores, run, { onTie: 'lastPublished' });
    for (const id of ['tied', 'crashed']) await deliver(async () => ack(), id, '5', 'loser', MINUTE_MS);
    await deliver(async () => ack(), 'tied', '5', 'winner');
    await run.interrupt((hang) => deliver(hang, 'crashed', '5', 'unfinished winner'));
    await (await connectLatest(stores, run))(async () => ack(), 'decimal', '1767225600.25');
  },

  // The winners were published five minutes ago.
  async resume(stores, run) {
    const deliver = await connectLatest(stores, run, { onTie: 'lastPublished' });
    const handled: string[] = [];
    const handler = collectInto(handled);
    // These copies have a later publish time than the winners, so only the stored hashes identify them.
    for (const id of ['tied', 'crashed'])
      assert.deepEqual(await deliver(handler, id, '5', 'loser'), ack('stale'));
    assert.deepEqual(await deliver(handler, 'tied', '5', 'winner'), ack('duplicate'));
    assert.deepEqual(await deliver(handler, 'tied', '5', 'earlier', 5.5 * MINUTE_MS), ack('stale'));
    await deliver(handler, 'tied', '5', 'later', 4.5 * MINUTE_MS);
    await deliver(handler, 'crashed', '5', 'unfinished winner', 5 * MINUTE_MS);
    assert.deepEqual(await deliver(handler, 'decimal', '1767225600.125'), ack('stale'));
    await deliver(handler, 'decimal', '1767225600.3');
    assert.deepEqual(handled, ['later', 'unfinished winner', 'decimal 1767225600.3']);
  },
};

export const forwardedTiesScenario: Scenario<Stores> = {
  name: 'forwarded-ties',
  outcome: 'the first IDs of forwarded ordered messages break their tie',
  sinceFormat: 9,

  async write({ firestore }, run) {
    const { clock, publisher } = run;
    const streams = orderedDelivery(firestoreStreams(firestore, { clock }), { clock });
    const handle = guarded(forward(topic('sorted')), {
      publisher,
      deadLetterTopic: topic('dead'),
      inOrder: streams.middleware,
    });
    // A generated `dedupId` would contain the first ID, and make `originMessageId` unnecessary.
    for (const [index, id] of ['11', '13', '12'].entries()) {
      const attributes = {
        dedupId: `price-${id}`,
        sequenceKey: 'tea',
        sequence: `${index + 1}`,
        version: '5',
      };
      await handle(message(run, id, attributes), run.context());
    }
    await streams.stop();
  },

  async resume({ firestore }, run, { messages }) {
    const { latest } = await import('pubsub-guarantees/policies');
    const { firestoreLatest } = await import('pubsub-guarantees/policies/firestore');
    const { clock } = run;
    const handled: string[] = [];
    const handle = latest(firestoreLatest(firestore, { clock, callTimeout: '60s' }), {
      clock,
      key: 'attribute:sequenceKey',
      version: 'attribute:version',
      onTie: 'lastPublished',
    })(collectInto(handled));
    for (const [index, { data, attributes }] of messages.entries())
      await handle(
        { ...message(run, `2${index}`, attributes), data: Buffer.from(data) },
        run.context('prices'),
      );
    assert.deepEqual(handled, ['11', '13']);
  },
};

/** Delivers parts of one split message, each published `afterMs` after it. Returns the IDs of the handled parts. */
async function deliverParts(
  { firestore }: Stores,
  run: Run,
  parts: readonly Readonly<{ id: string; afterMs: number }>[],
): Promise<readonly string[]> {
  const { latest } = await import('pubsub-guarantees/policies');
  const { firestoreLatest } = await import('pubsub-guarantees/policies/firestore');
  const { clock } = run;
  const handled: string[] = [];
  const handle = latest(firestoreLatest(firestore, { clock, callTimeout: '60s' }), {
    clock,
    key: 'attribute:key',
    version: 'attribute:version',
    onTie: 'lastPublished',
  })(collectInto(handled));
  const originPublishTime = '2025-12-31T23:59:00.000Z';
  const attributes = { key: 'tea', version: '5', originMessageId: '7', originPublishTime };
  for (const { id, afterMs } of parts) {
    const publishTime = new Date(Date.parse(originPublishTime) + afterMs);
    await handle({ ...message(run, id, attributes), publishTime }, run.context());
  }
  return handled;
}

export const splitTiesScenario: Scenario<Stores> = {
  name: 'split-ties',
  outcome: 'only a later part of a split message wins a tie with the stored part',
  sinceFormat: 10,

  async write(stores, run) {
    assert.deepEqual(await deliverParts(stores, run, [{ id: '22', afterMs: 2_000 }]), ['22']);
  },

  async resume(stores, run) {
    const handled = await deliverParts(stores, run, [
      { id: '23', afterMs: 1_000 },
      { id: '21', afterMs: 2_000 },
      { id: '20', afterMs: 3_000 },
    ]);
    assert.deepEqual(handled, ['20']);
  },
};

/** The copied attributes of a forwarded message that has no `dedupId`. */
const FORWARDED = { product: 'tea', originMessageId: '7', originPublishTime: '2025-12-31T23:59:00.000Z' };
/** The dead letter of message 22 has the `dedupId` that its consumer generated. */
const RETRIED = { ...FORWARDED, dedupId: `${SOURCE}/22` };

export const debounceRetriesScenario: Scenario<Stores> = {
  name: 'debounce-retries',
  outcome: 'the waiting retry of a dead letter is delivered once, and only a later retry follows it',
  sinceFormat: 11,

  async write(stores, run) {
    const { handle, dispatch } = await connectDebounce(stores, run, async () => ack());
    await handle(message(run, '22', FORWARDED), run.context());
    stores.advance(10 * MINUTE_MS);
    for (const task of run.queue.created) await dispatch(task);
    await handle(message(run, '31', RETRIED), run.context());
    assert.equal(run.queue.created.length, 2);
  },

  async resume(stores, run, { tasks }) {
    const { handle, dispatch } = await connectDebounce(stores, run, async () => ack());
    const publishTime = new Date(run.clock.now() - DOWNTIME_MS);
    stores.advance(10 * MINUTE_MS);
    for (const task of tasks) await dispatch(task);
    assert.deepEqual(run.publisher.published.map(textOf), ['31']);

    // An earlier retry, a redelivery of the stored retry, and a later retry.
    for (const id of ['30', '31', '32']) {
      await handle({ ...message(run, id, RETRIED), publishTime }, run.context());
      stores.advance(10 * MINUTE_MS);
      for (const task of run.queue.created) await dispatch(task);
    }
    assert.deepEqual(run.publisher.published.map(textOf), ['31', '32']);
  },
};
