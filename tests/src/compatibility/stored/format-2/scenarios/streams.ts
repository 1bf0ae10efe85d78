import assert from 'node:assert/strict';
import type { Firestore } from '@google-cloud/firestore';
import { ack, deadLetter, type Handler, PermanentError, retry, TransientError } from 'pubsub-guarantees';
import { deadLettering } from 'pubsub-guarantees/dead-letters';
import { type OrderedDelivery, orderedDelivery, readWake, wakeTasks } from 'pubsub-guarantees/order';
import { firestoreCounters, firestoreStreams } from 'pubsub-guarantees/order/firestore';
import { sequencer } from 'pubsub-guarantees/sequence';
import { until } from 'pubsub-guarantees-emulator';
import {
  CONSUMER,
  collectInto,
  event,
  message,
  type Run,
  type Scenario,
  SOURCE,
  textOf,
  topic,
} from '../scenario.ts';

export type Stores = Readonly<{ firestore: Firestore; advance: (milliseconds: number) => void }>;

export function deliver(streams: OrderedDelivery, run: Run, handler: Handler, key: string, number: number) {
  const attributes = { sequenceKey: key, sequence: String(number), sequenceEpoch: 'epoch' };
  return streams.middleware(handler)(message(run, `${key} ${number}`, attributes), run.context());
}

export const streamsScenario: Scenario<Stores> = {
  name: 'streams',
  outcome: 'held messages come out in order after a gap, a crash, a failure and a block',

  async write({ firestore }, run) {
    const { clock } = run;
    const streams = orderedDelivery(firestoreStreams(firestore, { clock }), { clock });
    const succeed: Handler = async () => ack();
    for (const number of [1, 3, 4]) await deliver(streams, run, succeed, 'gap', number);
    for (const key of ['failed', 'blocked', 'crashed']) await deliver(streams, run, succeed, key, 2);
    const fail: Handler = async () => retry(new TransientError('DOWN', 'The service is down.'));
    await deliver(streams, run, fail, 'failed', 1);
    const poison: Handler = async () => deadLetter(new PermanentError('INVALID', 'The order is invalid.'));
    await deliver(streams, run, poison, 'blocked', 1);
    await run.interrupt((hang) => deliver(streams, run, hang, 'crashed', 1));
    await run.interrupt((hang) => hang().catch(() => streams.stop()));
    const wakeUps = wakeTasks(run.queue, { consumer: CONSUMER, clock });
    await wakeUps.wake({ source: SOURCE, key: 'failed' }, clock.now() + 1_000);
  },

  async resume({ firestore, advance }, run, { tasks }) {
    const { clock } = run;
    const streams = orderedDelivery(firestoreStreams(firestore, { clock }), { clock });
    const handled: string[] = [];
    const handler = collectInto(handled);
    try {
      for (const [state, keys] of [
        ['waiting', ['crashed', 'gap']],
        ['blocked', ['blocked']],
        ['due', ['crashed', 'failed']],
      ] as const) {
        const listed = await streams.list(CONSUMER, { state });
        assert.deepEqual(listed.streams.map(({ key }) => key).toSorted(), keys);
      }

      for (const { body } of tasks) await streams.wake(handler)(readWake(body), run.context());
      assert.deepEqual(handled.splice(0), ['failed 1', 'failed 2']);

      assert.deepEqual(await deliver(streams, run, handler, 'gap', 1), ack('stale'));
      await deliver(streams, run, handler, 'gap', 2);
      await streams.sweep(handler)(run.context());
      await deliver(streams, run, handler, 'crashed', 1);
      // Advances past the backoff after which the crashed message runs again.
      advance(60_000);
      assert.equal(await streams.resume({ consumer: CONSUMER, source: SOURCE, key: 'blocked' }), true);
      await streams.sweep(handler)(run.context());
    } finally {
      await streams.stop();
    }
    assert.deepEqual(
      { ...Object.groupBy(handled, (text) => text.split(' ')[0] ?? '') },
      {
        gap: ['gap 2', 'gap 3', 'gap 4'],
        crashed: ['crashed 1', 'crashed 2'],
        blocked: ['blocked 1', 'blocked 2'],
      },
    );
  },
};

export const countersScenario: Scenario<Stores> = {
  name: 'counters',
  outcome: 'numbering continues in the same epoch',

  async write({ firestore }, { clock, publisher }) {
    const numbers = sequencer(firestoreCounters(firestore, { clock }));
    await numbers.publishBatch(publisher, 'account', [event('first'), event('second')]);
  },

  async resume({ firestore }, { clock }, { messages: [first] }) {
    const next = await sequencer(firestoreCounters(firestore, { clock })).next('account');
    assert.deepEqual(next, { key: 'account', number: 3, epoch: first?.attributes['sequenceEpoch'] });
  },
};

export const busyCountersScenario: Scenario<Stores> = {
  name: 'busy-counters',
  outcome: "a sequencer's last request keeps its number after 100 requests of other sequencers",
  sinceFormat: 8,

  async write({ firestore }, { clock, publisher }) {
    const counters = firestoreCounters(firestore, { clock });
    const slow = sequencer({
      async take(key, request) {
        // The message carries the random ID to `resume`.
        await publisher.publish(event(request.id));
        return counters.take(key, request);
      },
    });
    await slow.next('account');
    const busy = sequencer(counters);
    for (let count = 0; count < 50; count += 1) await busy.next('account');
  },

  async resume({ firestore }, { clock }, { messages: [requestId] }) {
    const counters = firestoreCounters(firestore, { clock });
    const numbers = sequencer(counters);
    for (let number = 52; number <= 101; number += 1)
      assert.equal((await numbers.next('account')).number, number);
    assert.ok(requestId);
    const repeated = await counters.take('account', { id: textOf(requestId), count: 1, epoch: 'unused' });
    assert.equal(repeated.first, 1);
  },
};

export const fastHoldScenario: Scenario<Stores> = {
  name: 'fast-hold',
  outcome: 'an unchecked message runs in its turn, and a leftover does not run again',
  sinceFormat: 3,

  // Writes the documents of `fastHold`, an option of the releases up to 0.15.0.
  async write({ firestore }, run) {
    const { clock } = run;
    const store = firestoreStreams(firestore, { clock });
    const streams = orderedDelivery(store, { clock });
    const succeed: Handler = async () => ack();
    const refOf = (key: string) => ({ consumer: CONSUMER, source: SOURCE, key });
    for (const number of [2, 4]) await deliver(streams, run, succeed, 'fast', number);
    const [second] = await store.held(refOf('fast'), 2, 1);
    await deliver(streams, run, succeed, 'fast', 1);
    // Holds number 5 in another stream, to get that message in its stored encoding.
    await deliver(streams, run, succeed, 'other', 5);
    const [fifth] = await store.held(refOf('other'), 5, 1);
    assert(second && fifth);
    await streams.stop();
    const create = [second, fifth].map((held) => ({ ...held, unchecked: { epoch: 'epoch' } }));
    const { state, version } = await store.read(refOf('fast'));
    assert(state);
    const patch = { commit: 'fast', readyAt: clock.now(), held: state.held + create.length };
    assert(await store.commit(refOf('fast'), { state, version }, { patch, create }));
  },

  async resume({ firestore }, run) {
    const { clock } = run;
    const store = firestoreStreams(firestore, { clock });
    const streams = orderedDelivery(store, { clock });
    const handled: string[] = [];
    try {
      await deliver(streams, run, collectInto(handled), 'fast', 3);
      await streams.sweep(collectInto(handled))(run.context());
    } finally {
      await streams.stop();
    }
    assert.deepEqual(handled, ['fast 3', 'fast 4', 'other 5']);
    assert.equal(await store.countHeld({ consumer: CONSUMER, source: SOURCE, key: 'fast' }), 0);
  },
};

/** Ordered delivery that requests its own wake-up tasks. */
function connectWakeUps({ firestore }: Stores, { clock, queue }: Run) {
  const wakeUps = wakeTasks(queue, { consumer: CONSUMER, clock });
  const streams = orderedDelivery(firestoreStreams(firestore, { clock }), {
    clock,
    wake: (stream, atMs) => wakeUps.wake(stream, atMs),
  });
  return { wakeUps, streams };
}

export const wakeUpsScenario: Scenario<Stores> = {
  name: 'wake-ups',
  outcome: 'a failed stream shows its last error, and its wake-up task runs the held messages once',
  sinceFormat: 4,

  async write(stores, run) {
    const { streams, wakeUps } = connectWakeUps(stores, run);
    const failAfterFirst: Handler = async ({ id }) =>
      id === 'account 1' ? ack() : retry(new TransientError('DOWN', 'The service is down.'));
    for (const number of [2, 3, 1]) await deliver(streams, run, failAfterFirst, 'account', number);
    await until(() => run.queue.created.length > 0, 'the stream requests a wake-up');
    await streams.stop();
    await wakeUps.settled();
  },

  async resume(stores, run, { tasks }) {
    const { streams, wakeUps } = connectWakeUps(stores, run);
    const handled: string[] = [];
    try {
      const listed = await streams.list(CONSUMER, { state: 'due' });
      assert.partialDeepStrictEqual(listed.streams, [
        { key: 'account', attempts: 1, lastError: { code: 'DOWN' } },
      ]);
      for (const { body, name, scheduleTimeMs } of [...tasks, ...tasks]) {
        const call = readWake(body);
        await streams.wake(collectInto(handled))(call, run.context(call.consumer));
        // During a rollout, both releases must give the same request the same task name.
        await wakeUps.wake(call, scheduleTimeMs);
        assert(run.queue.created.some((task) => task.name === name));
      }
    } finally {
      await streams.stop();
    }
    assert.deepEqual(handled, ['account 2', 'account 3']);
  },
};

export async function withStreams(
  { firestore }: Stores,
  { clock }: Run,
  options: Parameters<typeof orderedDelivery>[1],
  work: (streams: OrderedDelivery) => Promise<unknown>,
): Promise<void> {
  const streams = orderedDelivery(firestoreStreams(firestore, { clock }), { ...options, clock });
  try {
    await work(streams);
  } finally {
    await streams.stop();
  }
}

export const fromZeroScenario: Scenario<Stores> = {
  name: 'streams-from-zero',
  outcome: 'number 0 runs once and first, whether it was missing, held or done',
  sinceFormat: 5,

  write: (stores, run) =>
    withStreams(stores, run, { start: 0 }, async (streams) => {
      for (const key of ['missing', 'held']) await deliver(streams, run, async () => ack(), key, 1);
      await deliver(streams, run, async () => retry(new Error('HTTP 503')), 'held', 0);
      await deliver(streams, run, async () => ack(), 'done', 0);
    }),

  resume: (stores, run) =>
    withStreams(stores, run, { start: 0 }, async (streams) => {
      const handled: string[] = [];
      const handler = collectInto(handled);
      await streams.sweep(handler)(run.context());
      await deliver(streams, run, handler, 'missing', 0);
      assert.deepEqual(await deliver(streams, run, handler, 'done', 0), ack('stale'));
      await deliver(streams, run, handler, 'done', 1);
      assert.deepEqual(handled, ['held 0', 'held 1', 'missing 0', 'missing 1', 'done 1']);
    }),
};

const JOINING = { start: 'lowest', gap: { timeout: '1m' } } as const;

export const joiningScenario: Scenario<Stores> = {
  name: 'joining-streams',
  outcome: 'a stream starts at its lowest held number after the gap timeout',
  sinceFormat: 5,

  write: (stores, run) =>
    withStreams(stores, run, JOINING, async (streams) => {
      for (const number of [8, 7]) await deliver(streams, run, async () => ack(), 'account', number);
    }),

  resume: (stores, run) =>
    withStreams(stores, run, JOINING, async (streams) => {
      const handled: string[] = [];
      await streams.sweep(collectInto(handled))(run.context());
      assert.deepEqual(handled, ['account 7', 'account 8']);
    }),
};

/** Delivers numbers that have their own IDs, and returns the messages that ran. */
async function deliverTraced(
  stores: Stores,
  run: Run,
  span: string,
  numbers: readonly number[],
): Promise<string[]> {
  const handled: string[] = [];
  await withStreams(stores, run, {}, async (streams) => {
    const handle = streams.middleware(collectInto(handled));
    for (const sequence of numbers.map(String)) {
      const attributes = { sequenceKey: 'account', sequence, dedupId: `id-${sequence}`, span };
      assert.equal((await handle(message(run, sequence, attributes), run.context())).kind, 'ack');
    }
  });
  return handled;
}

export const identitiesScenario: Scenario<Stores> = {
  name: 'stream-identities',
  outcome: 'a repeat of a finished or held message is no conflict, although its attributes differ',
  sinceFormat: 5,
  write: async (stores, run) => assert.deepEqual(await deliverTraced(stores, run, 'a', [1, 3]), ['1']),
  resume: async (stores, run) =>
    assert.deepEqual(await deliverTraced(stores, run, 'b', [1, 3, 2]), ['2', '3']),
};

const skippingPoison = ({ publisher }: Run) =>
  ({
    onPoison: 'skip',
    retry: { maxAttempts: 2 },
    deadLetters: deadLettering(publisher, topic('dead')),
  }) as const;

const failFetch: Handler = async () =>
  retry(
    new TypeError('fetch failed', { cause: Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }) }),
  );

const failPublish: Handler = async () => retry(new TransientError('PUBLISH_DENIED', 'Forbidden'));

/** In the recordings up to format 19, the failure that used no attempt is a fetch, which has the field `fetches`. */
export const failedFetchesScenario: Scenario<Stores> = {
  name: 'failed-fetches',
  outcome: 'a message keeps its attempts after a failure that used none, and is then skipped',
  sinceFormat: 5,

  write: (stores, run) =>
    withStreams(stores, run, skippingPoison(run), (streams) => deliver(streams, run, failPublish, 'hook', 1)),

  resume: (stores, run) =>
    withStreams(stores, run, skippingPoison(run), async (streams) => {
      for (const deadLetters of [[], ['hook 1']]) {
        stores.advance(3_600_000);
        await streams.sweep(failFetch)(run.context());
        assert.deepEqual(run.publisher.published.map(textOf), deadLetters);
      }
    }),
};
