/**
 * Runs random schedules over several processes. Under any crashes and store faults, these invariants must hold:
 * - The first runs of a stream's messages are in order.
 * - A message repeats only after a lost lease, and no message is lost.
 * - Every stream ends drained, visibly blocked, or waiting for a message that no publisher has.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { silent } from '#shared/core/log.ts';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import type { Mutation } from './mutation.ts';
import { checkPromises } from './invariants.ts';
import { BEHIND, LONG, RACING, type Schedule } from './schedule.ts';
import { simulate, type Simulated } from './simulation.ts';
import { diedEverywhere } from '../engine/died-everywhere.ts';
import { newTally, type Tally } from '../engine/places.ts';
import { PLACES } from './places.ts';
import type { Extensions } from './watched-store.ts';

const RUNS = byDepth(300, 3_000);

const plans = (faultRate: fc.Arbitrary<number>): fc.Arbitrary<Schedule> =>
  fc.record({
    seed: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
    workers: fc.integer({ min: 1, max: 4 }),
    keys: fc.integer({ min: 1, max: 2 }),
    numbers: fc.integer({ min: 1, max: 8 }),
    faultRate,
    duplicates: fc.constantFrom(0, 0.3),
    conflicts: fc.constantFrom(0, 0.2),
    failing: fc.constantFrom(0, 0.2),
    fatal: fc.constantFrom(0, 0, 0.1, 0.3),
    dropped: fc.constantFrom(0, 0, 0.1, 0.3),
    resets: fc.constantFrom(0, 0, 0.3),
    onPoison: fc.constantFrom('block', 'skip'),
    operated: fc.boolean(),
    onGap: fc.constantFrom('wait', 'skip'),
    repairs: fc.boolean(),
    large: fc.constantFrom(false, false, true),
    woken: fc.boolean(),
    spreadMs: fc.constantFrom(1, 2_000, 60_000, 100_000),
    inTurn: fc.constantFrom(false, false, true),
    unchecked: fc.constantFrom(0, 0.5, 1),
    inline: fc.constantFrom(0, 0.5, 1, 1),
  });

// Thousands of errors are created and discarded here. Their stack traces would take longer than the schedules.
Error.stackTraceLimit = 0;

type Found = Readonly<{ crashes: Tally; faults: number; repeats: number }>;

async function search(): Promise<Found> {
  const crashes = newTally();
  let faults = 0;
  let repeats = 0;
  let schedules = 0;
  const rarest = () => PLACES.reduce((left, right) => (crashes.of(right) < crashes.of(left) ? right : left));
  await fc.assert(
    fc.asyncProperty(plans(fc.constantFrom(0.01, 0.03, 0.08, 0.2)), async (drawn) => {
      schedules += 1;
      const run = await checked(schedules % 5 === 0 ? aimedAt(drawn, rarest()) : drawn, crashes);
      faults += run.faults;
      repeats +=
        run.recording.effects.length - new Set(run.recording.effects.map(({ content }) => content)).size;
    }),
    { numRuns: RUNS, seed: SEED },
  );
  return { crashes, faults, repeats };
}

/** Extended batches need a long backlog, so these schedules are expensive. Runs them until each end has occurred. */
async function searchBacklogs(): Promise<Extensions> {
  const total = { started: 0, takenOver: 0, failed: 0 };
  const minRuns = byDepth(6, 100);
  const schedules = fc.sample(plans(fc.constantFrom(0.005, 0.01, 0.02)), {
    numRuns: minRuns + 60,
    seed: SEED,
  });
  for (const [index, drawn] of schedules.entries()) {
    if (index >= minRuns && total.takenOver > 0 && total.failed > 0) break;
    const plan = { ...drawn, ...BEHIND, fatal: drawn.fatal / 100 };
    const { store } = await checked(plan).catch((cause: unknown) => {
      throw new Error(`This schedule failed: ${JSON.stringify(plan)}`, { cause });
    });
    for (const name of ['started', 'takenOver', 'failed'] as const) total[name] += store.extensions[name];
  }
  return total;
}

/** Returns the number of old messages with each outcome. */
async function searchLongStreams(): Promise<Readonly<Record<string, number>>> {
  const total: Record<string, number> = {};
  const schedules = fc.sample(plans(fc.constantFrom(0, 0.005, 0.02)), {
    numRuns: byDepth(10, 200),
    seed: SEED,
  });
  for (const [index, drawn] of schedules.entries()) {
    const rare = { conflicts: drawn.conflicts / 4, fatal: drawn.fatal / 30, dropped: drawn.dropped / 20 };
    const plan = { ...drawn, ...LONG, ...rare, forwards: index % 2 === 0 };
    const { echoes, settled } = await checked(plan).catch((cause: unknown) => {
      throw new Error(`This schedule failed: ${JSON.stringify(plan)}`, { cause });
    });
    for (const { id } of echoes) {
      const kind = String(settled.get(id)?.kind);
      total[kind] = (total[kind] ?? 0) + 1;
    }
  }
  return total;
}

// The random schedules run before the first test starts. Inside a test, node:test tracks every promise, which takes a
// third of the run time.
const [found] = await Promise.allSettled([search()]);
const [backlogs] = await Promise.allSettled([searchBacklogs()]);
const [longStreams] = await Promise.allSettled([searchLongStreams()]);

test('the ordering invariants hold in random schedules with crashes, poison, gaps and counter resets', () => {
  if (found.status === 'rejected') throw found.reason;
  const { faults, repeats } = found.value;
  // The schedules would prove nothing unless they included faults and repeated messages.
  assert.ok(faults > RUNS, `only ${faults} faults in ${RUNS} schedules`);
  assert.ok(repeats > 0, 'no schedule repeated a number');
});

test('the search crashes processes at every crash point of the ordering protocol', (context) => {
  if (found.status === 'rejected') throw found.reason;
  const { crashes } = found.value;
  const counts = PLACES.map((place) => [`at ${place}`, crashes.of(place)] as const);
  diedEverywhere(context, counts);
  // The schedules never target an unlisted point.
  assert.deepEqual(crashes.places().toSorted(), PLACES.toSorted());
});

test('the ordering invariants hold when extended batches crash and fail', (context) => {
  if (backlogs.status === 'rejected') throw backlogs.reason;
  const { started, takenOver, failed } = backlogs.value;
  context.diagnostic(`${started} extended batches, ${takenOver} taken over, ${failed} failed`);
  assert.ok(takenOver > 0 && failed > 0, 'extended batches must both crash and fail');
});

test('a copy that is over 100 numbers old is dropped, and a new message with its number never is', (context) => {
  if (longStreams.status === 'rejected') throw longStreams.reason;
  const { ack = 0, deadLetter = 0 } = longStreams.value;
  context.diagnostic(`${ack} old copies dropped, ${deadLetter} old messages dead-lettered`);
  assert.ok(ack > 0 && deadLetter > 0, 'the schedules must send both copies and new messages');
});

async function checked(plan: Schedule, crashes?: Tally): Promise<Simulated> {
  const run = await simulate(plan, {}, crashes);
  checkPromises(plan, run);
  return run;
}

test('every message runs once if there are no faults', async () => {
  await fc.assert(
    fc.asyncProperty(plans(fc.constant(0)), async (plan) => {
      const calm = { ...plan, fatal: 0 };
      const { effects } = (await checked(calm)).recording;
      assert.equal(effects.length, new Set(effects.map(({ key, number }) => `${key}#${number}`)).size);
    }),
    { numRuns: Math.ceil(RUNS / 6), seed: SEED },
  );
});

test("the ordering invariants hold when unchecked holds race with a stream's lease holder", async (context) => {
  const total = { applied: 0, leftovers: 0 };
  await fc.assert(
    fc.asyncProperty(plans(fc.constantFrom(0, 0.03, 0.08)), async (drawn) => {
      const { fatal, dropped, unchecked } = drawn;
      const mixed = { fatal: fatal / 3, dropped: dropped / 3, unchecked: unchecked || 1 };
      const { uncheckedHolds } = (await checked({ ...drawn, ...RACING, ...mixed })).store;
      total.applied += uncheckedHolds.applied;
      total.leftovers += uncheckedHolds.leftovers;
    }),
    { numRuns: Math.ceil(RUNS / 2), seed: SEED },
  );
  context.diagnostic(`${total.applied} unchecked holds, ${total.leftovers} leftovers`);
  assert.ok(total.leftovers > 0, 'no unchecked hold landed after its number had passed');
});

test('streams that an outage has blocked continue without an operator', async (context) => {
  let blocks = 0;
  const counting: Mutation = {
    log: { ...silent, error: (_text, fields) => void (blocks += fields?.['nextTryAt'] ? 1 : 0) },
  };
  const outages = fc.constantFrom(60_000, 120_000, 600_000);
  await fc.assert(
    fc.asyncProperty(plans(fc.constantFrom(0, 0.03, 0.08)), outages, async (drawn, outageMs) => {
      const plan: Schedule = {
        ...drawn,
        outageMs,
        onPoison: 'block',
        operated: false,
        fatal: drawn.fatal / 3,
      };
      checkPromises(plan, await simulate(plan, counting));
    }),
    { numRuns: Math.ceil(RUNS / 5), seed: SEED },
  );
  context.diagnostic(`${blocks} retries of blocked streams`);
  assert.ok(blocks > 0, 'no outage blocked a stream');
});

test('the ordering invariants hold when consecutive messages share a Publish request', async (context) => {
  const total = { requests: 0, failed: 0 };
  const counting: Mutation = {
    publishBatch: (send) => (messages) => {
      total.requests += 1;
      return send(messages).catch((error: unknown) => {
        total.failed += 1;
        throw error;
      });
    },
  };
  await fc.assert(
    fc.asyncProperty(plans(fc.constantFrom(0, 0.03, 0.08, 0.2)), async (drawn) => {
      const plan = {
        ...drawn,
        forwards: true,
        keys: 1,
        numbers: drawn.numbers + 6,
        dropped: drawn.dropped / 3,
      };
      checkPromises(plan, await simulate(plan, counting));
    }),
    { numRuns: Math.ceil(RUNS / 3), seed: SEED },
  );
  context.diagnostic(`${total.requests} batch requests, ${total.failed} failed`);
  assert.ok(total.failed > 0 && total.requests > total.failed, 'batch requests must both fail and succeed');
});

/** Adjusts a schedule so that processes often reach the given rare crash point and crash there. */
function aimedAt(plan: Schedule, crashSite: (typeof PLACES)[number]): Schedule {
  const aimed: Schedule = {
    ...plan,
    crashSite,
    // Frequent faults elsewhere would keep processes from reaching the crash point.
    faultRate: Math.min(plan.faultRate, 0.03),
    numbers: 8,
    fatal: 0.3,
    dropped: 0.3,
    onPoison: 'block',
    operated: true,
    spreadMs: 2_000,
    inTurn: false,
  };
  if (crashSite.startsWith('update')) return { ...aimed, fatal: 0.6, dropped: 0 };
  if (crashSite === 'publish') return { ...aimed, forwards: true, fatal: 0.1, dropped: 0 };
  if (crashSite === 'dead letter') return { ...aimed, fatal: 0.6, onPoison: 'skip' };
  if (crashSite.includes('gap') || crashSite === 'republish') {
    // Drops many messages and disables failures, so that only gaps stop the stream.
    const repairs = crashSite === 'republish' || plan.seed % 2 === 0;
    return { ...aimed, fatal: 0, failing: 0, dropped: 0.5, onGap: 'skip', repairs };
  }
  if (['put', 'get', 'done'].includes(crashSite)) return { ...aimed, large: true };
  if (crashSite.startsWith('hold')) return { ...aimed, ...RACING };
  if (crashSite === 'leftovers: held' || crashSite === 'leftovers: commit')
    return { ...aimed, ...RACING, failing: 0, dropped: 0.15, resets: 0, onGap: 'wait', repairs: false };
  // Makes several processes contend for one stream.
  if (crashSite.startsWith('transact')) return { ...aimed, workers: 4, keys: 1, fatal: 0, dropped: 0 };
  return aimed;
}
