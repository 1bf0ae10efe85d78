/**
 * Tests that the simulation or a specific schedule detects each mutant. Also compares ordered delivery with a consumer
 * that nacks early messages.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compose } from '#shared/core/compose.ts';
import type { Handler } from '#shared/core/handler.ts';
import { ack, retry } from '#shared/core/outcome.ts';
import { orderedDelivery } from '#shared/order/in-order.ts';
import { SEED } from '#shared/fixtures/depth.ts';
import { findCatches, reportCatches } from '../engine/catch-mutants.ts';
import { refusingGate, deliverAll } from './baseline.ts';
import * as batchMutations from './batch-mutation.ts';
import { bench, CONSUMER, messageOf, SOURCE } from './bench.ts';
import type { Store } from './faulty-store.ts';
import * as mutations from './mutation.ts';
import type { Mutation } from './mutation.ts';
import { checkPromises } from './invariants.ts';
import { contextFor, LONG, RACING, type Schedule } from './schedule.ts';
import { simulate } from './simulation.ts';

Error.stackTraceLimit = 0;

const PLAN: Schedule = {
  seed: 0,
  workers: 3,
  keys: 2,
  numbers: 7,
  faultRate: 0.08,
  duplicates: 0.3,
  conflicts: 0,
  failing: 0.2,
  fatal: 0,
  dropped: 0,
  resets: 0,
  onPoison: 'block',
  operated: true,
  onGap: 'wait',
  repairs: false,
  large: false,
  woken: false,
  spreadMs: 2_000,
  inTurn: false,
};

async function breaksInvariant(mutation: Mutation, schedule: Schedule): Promise<boolean> {
  const run = await simulate(schedule, mutation);
  try {
    checkPromises(schedule, run);
    return false;
  } catch (error) {
    if (!(error instanceof assert.AssertionError)) throw error;
    return true;
  }
}

const FORWARDING: Partial<Schedule> = { forwards: true, keys: 1, numbers: 9 };
const REJECTING: Partial<Schedule> = { ...FORWARDING, fatal: 0.3 };
const CONFLICTING: Partial<Schedule> = { ...RACING, faultRate: 0, failing: 0, conflicts: 1 };
const ECHOING: Partial<Schedule> = {
  ...LONG,
  numbers: 120,
  echoes: 0.3,
  faultRate: 0,
  failing: 0,
  workers: 1,
};

const searched: Readonly<Record<string, readonly [Mutation, Partial<Schedule>]>> = {
  'the stream advances and removes completed messages in separate commits': [
    mutations.twoCommits,
    { faultRate: 0.2 },
  ],
  'held messages are not counted': [mutations.uncountedHold, {}],
  'a lease schedules no visit for recovery after a crash': [mutations.leaseWithoutVisit, {}],
  'a stream is released as if it had no held messages': [mutations.blindRelease, { dropped: 0.2 }],
  'queries return no held messages': [mutations.blindLook, {}],
  'the held count is always read as 0': [mutations.unseen, {}],
  'the hashes of completed and started messages are dropped': [mutations.noIdentity, { conflicts: 0.3 }],
  'a commit ignores concurrent commits': [mutations.unconditional, {}],
  'a message is acked although no commit records it': [mutations.ackWithoutCommit, { faultRate: 0.2 }],
  'the messages of a crashed batch are not treated as suspects': [
    mutations.suspectsAreForgotten,
    { fatal: 0.3, operated: false, inTurn: true },
  ],
  'a claim in progress elsewhere counts as a failed attempt': [
    mutations.countsElsewhere,
    { faultRate: 0, operated: false, failing: 0.5 },
  ],
  'the mark of an unchecked message is ignored': [
    mutations.unmarkedHold,
    { ...CONFLICTING, spreadMs: 1_000, numbers: 8 },
  ],
  'removing a stale held copy does not lower the held count': [
    mutations.leftoverStaysCounted,
    { ...CONFLICTING, spreadMs: 500 },
  ],
  'a batch continues after a rejected message': [batchMutations.continuesPastRejection, REJECTING],
  'the rejection of a batch is attributed to its first message': [batchMutations.blamesFirst, REJECTING],
  'a batch continues after an unknown outcome': [batchMutations.continuesPastUnknown, FORWARDING],
  'a failed batch counts as published': [batchMutations.ignoresFailure, FORWARDING],
  'a batch is sent as concurrent requests': [batchMutations.sendsConcurrently, FORWARDING],
  'a batch request omits its last message': [batchMutations.dropsLast, FORWARDING],
  'an old message is compared only by its content': [mutations.receiptOfContentOnly, ECHOING],
  'full pages of receipts are not stored': [mutations.lostReceiptPages, ECHOING],
  'a stream that errors have blocked is not retried': [
    mutations.blockWithoutRetry,
    { outageMs: 120_000, operated: false },
  ],
  'completed inline messages are not removed': [mutations.inlineIsKept, {}],
  'inline messages are lost when they move to documents': [mutations.movedInlineIsLost, { inline: 0.5 }],
};

const mutants = Object.entries(searched).map(([name, [mutation, plan]]) => ({ name, mutation, plan }));
const runs = {
  numRuns: 400,
  caughtBy: [1, 1, 1, 1, 1, 1, 2, 2, 1, 1, 1, 3, 130, 1, 1, 50, 50, 1, 1, 1, 1, 1, 1, 1],
};
const found = await findCatches(mutants, runs, ({ mutation, plan }, seed) =>
  breaksInvariant(mutation, { ...PLAN, ...plan, seed }),
);

/** Whether the real implementation fails, by schedule. Several mutants share a plan, but each schedule runs once. */
const controls = new Map<string, boolean>();
for (const [index, { plan }] of mutants.entries()) {
  for (const seed of [found[index]!, ...Array.from({ length: 20 }, (_, offset) => SEED + offset)]) {
    const schedule = { ...PLAN, ...plan, seed };
    const key = JSON.stringify(schedule);
    if (!controls.has(key)) controls.set(key, await breaksInvariant({}, schedule));
  }
}

reportCatches(mutants, runs, found);

test("the real implementation breaks no invariant in the mutants' plans", () => {
  assert.deepEqual(
    [...controls].filter(([, fails]) => fails),
    [],
  );
});

const REF = { consumer: CONSUMER, source: SOURCE, key: 'k' };

test('mutant: a stream stalls if a duplicate delivery does not trigger its due held messages', async () => {
  const hidden: Mutation = {
    store: (store) => ({
      ...store,
      async read(ref) {
        const document = await store.read(ref);
        return document.state === undefined
          ? document
          : { ...document, state: { ...document.state, nextTryAt: Infinity } };
      },
    }),
  };
  for (const [mutation, last] of [[{} as Mutation, 3] as const, [hidden, 2] as const]) {
    const { clock, store } = bench();
    // Each delivery uses a new process.
    const deliver = (number: number, seen: Store = store) =>
      compose(async () => ack(), [orderedDelivery(seen, { clock }).middleware])(
        messageOf(number),
        contextFor(clock, 60_000, CONSUMER),
      );
    for (const number of [1, 3]) await deliver(number);
    const { version, state } = await store.read(REF);
    assert.ok(state !== undefined);
    // Writes the stream state that a batch leaves if it runs out of time: the next held message is due, but nothing
    // runs it.
    const patch = {
      commit: 'left',
      last: 2,
      readyAt: clock.now(),
      waitingSince: null,
      gapAt: null,
      recentHashes: ['', ''],
    };
    await store.commit(
      REF,
      { version, state: { ...state } },
      { patch: { ...patch, recentHashes: [...state.recentHashes, ''] } },
    );
    assert.equal((await deliver(1, mutation.store?.(store) ?? store)).kind, 'ack');
    assert.equal(store.stateOf(REF)?.last, last);
  }
});

test('mutant: a healthy message uses up its Pub/Sub attempts if its delivery retries a failing message', async () => {
  const nativeMax = 5;
  const deliveriesOf = async (isMutant: boolean, rule: boolean): Promise<number> => {
    const { clock, store } = bench();
    let failures = 0;
    const handler: Handler = async (message) => {
      if (message.attributes.sequence !== '2') return ack();
      failures += 1;
      return retry(new Error('for ever'));
    };
    const seen = rule ? store : mutations.withoutRuleOfFailedNumbers.store?.(store);
    // Each delivery uses a new process, so that no state is cached.
    const deliver = (number: number) =>
      compose(handler, [orderedDelivery(seen ?? store, { clock, retry: { maxAttempts: 100 } }).middleware])(
        messageOf(number),
        contextFor(clock, 60_000, CONSUMER),
      );
    await deliver(2);
    for (let delivery = 1; ; delivery += 1) {
      const before = failures;
      const outcome = await deliver(1);
      const isNacked = outcome.kind !== 'ack' || (isMutant && failures > before);
      if (!isNacked || delivery > nativeMax) return delivery;
      await clock.advance(120_000);
    }
  };
  assert.equal(await deliveriesOf(false, true), 1);
  assert.equal(await deliveriesOf(true, true), 2, 'the rule limits it to one nack');
  assert.ok(
    (await deliveriesOf(true, false)) > nativeMax,
    'an innocent message is in the native dead letters',
  );
});

test('nacking early messages takes about n²/2 deliveries, but ordered delivery takes n', async () => {
  for (const count of [50, 100]) {
    const refusing = await deliverAll(refusingGate(), count, { seed: 7 });
    assert.deepEqual(
      refusing.ran,
      Array.from({ length: count }, (_, index) => index + 1),
    );
    const half = (count * count) / 2;
    assert.ok(refusing.deliveries > 0.6 * half && refusing.deliveries < 1.5 * half, `${refusing.deliveries}`);
    const { clock, store } = bench();
    const ours = await deliverAll(orderedDelivery(store, { clock }).middleware, count, { seed: 7, clock });
    assert.deepEqual([ours.ran, ours.deliveries], [refusing.ran, count]);
  }
});

test('ordered delivery waits for a missing number without redeliveries', async () => {
  const { clock, store, state } = bench();
  const gate = orderedDelivery(store, { clock }).middleware;
  const ours = await deliverAll(gate, 30, { seed: 3, missing: 10, limit: 5_000, clock });
  assert.deepEqual([ours.ran.length, ours.deliveries], [9, 29]);
  assert.deepEqual([state().gapAt, state().waitingSince !== null], [9, true]);
});
