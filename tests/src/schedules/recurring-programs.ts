/**
 * Generates and runs random scenarios for one recurring key, in virtual time. Every delivery and every run of a task is
 * its own process, which can crash and can have a wrong clock. The sweep runs only in scenarios that need it.
 */
import fc from 'fast-check';
import { type Clock, sleep } from '#shared/core/clock.ts';
import { contextFor } from '#shared/core/context.ts';
import { TransientError } from '#shared/core/errors.ts';
import { silent } from '#shared/core/log.ts';
import type { Attributes, Message } from '#shared/core/message.ts';
import { ack } from '#shared/core/outcome.ts';
import { deadLettering } from '#shared/dead-letter/dead-lettering.ts';
import { delay } from '#shared/delay/delay.ts';
import { republish } from '#shared/delay/republish.ts';
import { through } from '#shared/fixtures/simulated-port.ts';
import type { Publisher } from '#shared/publish/publisher.ts';
import type { Ledger } from '#shared/schedules/ledger.ts';
import { memoryLedger } from '#shared/schedules/memory.ts';
import { schedules } from '#shared/schedules/schedules.ts';
import { sweepSchedules } from '#shared/schedules/sweep.ts';
import { memoryTasks } from '#shared/tasks/memory.ts';
import type { Task, TaskQueue } from '#shared/tasks/task-queue.ts';
import { type Fault, randomFault } from '#shared/testing/engine/faults.ts';
import { startProcess } from '#shared/testing/engine/process.ts';
import { randomFrom } from '#shared/testing/engine/random.ts';
import { virtualClock } from '#shared/testing/virtual-clock.ts';
import { CONSUMER, SOURCE, START, TOPIC } from './play.ts';
import type { Port } from './programs.ts';

export const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** In a scenario's units. Changes are sent in the first 12. Faults end after 20, and the sweep can need 25 more. */
const FAULTS_END = 20;
export const END = 60;
const RETRY_MS = 10_000;
const LAG_MS = 10_000;

/** A number sets a schedule that runs every so many units. `once` replaces it with a single delivery. */
export type Change = 4 | 6 | 'cancel' | 'once';

/** Without `data`, each change has its own. */
type Op = Readonly<{ sentMs: number; data?: string }> &
  (
    | Readonly<{ kind: 'message'; change: Change; arrivals: readonly number[] }>
    | Readonly<{ kind: 'program'; change: Exclude<Change, 'once'> }>
    | Readonly<{ kind: 'purge' }>
  );

export type Scenario = Readonly<{
  ops: readonly Op[];
  /** A minute (the default) or an hour. */
  unitMs?: number;
  seed: number;
  /** The share of calls that fail, and of processes with a wrong clock. With 0, calls are only slow. */
  faultRate: number;
  /** How late the queue dispatches, so that changes also meet overdue occurrences. */
  lagMs: number;
  outage: Readonly<{ port: Port; fromMs: number; forMs: number }>;
}>;

/** Most changes are sent around a due time, where they race with a publish. */
const sentMs = fc
  .tuple(
    fc.constantFrom(0, 1, 4, 4, 6, 8, 12),
    fc.integer({ min: -10, max: 50 }),
    fc.constantFrom(0, 0, LAG_MS),
  )
  .map(([minute, tenths, lagMs]) => Math.max(minute * MINUTE_MS + tenths * 100 + lagMs, 0));
const arrival = fc.oneof(
  { weight: 4, arbitrary: fc.nat(2_000) },
  { weight: 1, arbitrary: fc.nat(8 * MINUTE_MS) },
);
const message = fc.record({
  kind: fc.constant('message' as const),
  sentMs,
  change: fc.constantFrom<Change>(4, 4, 4, 4, 4, 4, 6, 6, 'cancel', 'cancel', 'once'),
  arrivals: fc.array(arrival, { minLength: 1, maxLength: 3 }),
});
const program = fc.record({
  kind: fc.constant('program' as const),
  sentMs,
  change: fc.constantFrom(4 as const, 4 as const, 6 as const, 'cancel' as const),
});
const purge = fc.record({ kind: fc.constant('purge' as const), sentMs });
const op = fc.oneof(
  { weight: 16, arbitrary: message },
  { weight: 2, arbitrary: program },
  { weight: 1, arbitrary: purge },
);

const FIRST_OP: Op = { kind: 'message', sentMs: 0, change: 4, arrivals: [0] };

export const scenarios: fc.Arbitrary<Scenario> = fc.record({
  // The index keeps two changes from sharing a millisecond.
  ops: fc
    .tuple(
      fc.constantFrom<Op[]>([], [FIRST_OP], [FIRST_OP], [FIRST_OP]),
      fc.array(op, { minLength: 1, maxLength: 6 }),
    )
    .map((ops) => ops.flat().map((each, index) => ({ ...each, sentMs: each.sentMs + index * 7 + 1 }))),
  seed: fc.nat(),
  faultRate: fc.constantFrom(0, 0.1, 0.3),
  lagMs: fc.constantFrom(0, LAG_MS),
  outage: fc.record({
    port: fc.constantFrom<Port>('ledger', 'queue', 'publisher'),
    fromMs: fc.nat(10 * MINUTE_MS),
    forMs: fc.nat(10 * MINUTE_MS),
  }),
});

const toHours = (ms: number): number => ms + Math.round(ms / MINUTE_MS) * (HOUR_MS - MINUTE_MS);

/** The same scenarios in hours, because only a task that is due in over an hour is kept. Most messages are identical. */
export const identicalScenarios: fc.Arbitrary<Scenario> = fc
  .tuple(scenarios, fc.array(fc.constantFrom('a', 'a', 'b'), { minLength: 7, maxLength: 7 }))
  .map(([{ ops, outage, ...scenario }, texts]) => ({
    ...scenario,
    unitMs: HOUR_MS,
    outage: { ...outage, fromMs: toHours(outage.fromMs) },
    ops: ops.map((each, index) => ({
      ...each,
      sentMs: toHours(each.sentMs),
      ...(each.kind === 'message' && { arrivals: each.arrivals.map(toHours) }),
      ...('change' in each && typeof each.change === 'number' && { data: `${each.change}${texts[index]}` }),
    })),
  }));

/** `name` is the message's data. */
export type Write = { name: string; change: Change; sentMs: number; answeredMs?: number };

/** Times count from the start. */
export type History = Readonly<{
  writes: readonly Write[];
  publishes: readonly Readonly<{ name: string; dedupId: string; atMs: number }>[];
  /** Every occurrence that the ledger held, with the generations under which it took the lease. */
  starts: ReadonlyMap<string, ReadonlySet<string>>;
  crashes: number;
  /** How many messages replaced a waiting schedule and kept its task. */
  keptTasks: number;
}>;

/** The behavior that a mutant replaces. */
export type Way = Readonly<{
  wrapWriter?: (ledger: Ledger) => Ledger;
  wrapRepublisher?: (ledger: Ledger) => Ledger;
  wrapQueue?: (queue: TaskQueue) => TaskQueue;
  received?: (message: Message, nowMs: number) => Message;
}>;

const attributesOf = (change: Change, unitMs: number): Attributes => {
  if (change === 'cancel') return { cancel: 'true' };
  if (change === 'once') return { delay: '90' };
  return { scheduleCron: unitMs === HOUR_MS ? `0 */${change} * * *` : `*/${change} * * * *` };
};

export async function runScenario(
  way: Way,
  { ops, seed, faultRate, lagMs, outage, unitMs = MINUTE_MS }: Scenario,
): Promise<History> {
  const [clock, random] = [virtualClock(START), randomFrom(seed)];
  const [memory, tasks] = [memoryLedger({ clock }), memoryTasks({ clock })];
  const now = (): number => clock.now() - START;
  const isFaulty = (): boolean => now() < FAULTS_END * unitMs && random.chance(faultRate);
  const history = {
    writes: [] as Write[],
    publishes: [] as History['publishes'][number][],
    crashes: 0,
    keptTasks: 0,
  };
  const starts = new Map<string, Set<string>>();
  const purgedTasks = new Set<Task>();

  const observedLedger: Ledger = {
    ...memory,
    async change(id, rule) {
      let oldGeneration: string | undefined;
      const decision = await memory.change(id, (entry, nowMs) => {
        oldGeneration = entry?.generation;
        return rule(entry, nowMs);
      });
      const { state, repeat, delayed, generation = '' } = decision.entry ?? {};
      if (decision.replaced && state === 'scheduled' && generation === oldGeneration) history.keptTasks += 1;
      const dedupId = delayed?.message.attributes['dedupId'] ?? '';
      if (repeat !== undefined && !starts.has(dedupId)) starts.set(dedupId, new Set());
      if (repeat !== undefined && state === 'firing') starts.get(dedupId)?.add(generation);
      return decision;
    },
  };
  const target: Publisher = {
    async publish({ data, attributes }) {
      const publish = {
        name: Buffer.from(data).toString(),
        dedupId: attributes['dedupId'] ?? '',
        atMs: now(),
      };
      return String(history.publishes.push(publish));
    },
  };
  const faultOf = (port: Port): Fault => {
    const isDown = port === outage.port && now() >= outage.fromMs && now() < outage.fromMs + outage.forMs;
    if (faultRate > 0 && isDown) return { kind: 'refused' };
    if (isFaulty()) return randomFault(random);
    return { kind: 'none', beforeMs: random.upTo(1_500), afterMs: random.upTo(1_500) };
  };

  type Ports = Readonly<{ clock: Clock; ledger: Ledger; queue: TaskQueue; publisher: Publisher }>;
  /** Resolves to false if the work fails or its process crashes. */
  const inProcess = (wrap: Way['wrapWriter'], work: (ports: Ports) => Promise<boolean>): Promise<boolean> =>
    new Promise((resolve) => {
      const process = startProcess<Port>(clock, {
        faultOf,
        lost: (port, how) => new TransientError('STORE_UNAVAILABLE', `${port}: ${how}`),
        died() {
          history.crashes += 1;
          resolve(false);
        },
      });
      const skewMs = isFaulty() ? random.pick([-3_600_000, -600_000, -90_000, -3_000, 3_000, 600_000]) : 0;
      const ports = {
        clock: { ...process.clock, now: () => clock.now() + skewMs },
        ledger: through(process.call, wrap?.(observedLedger) ?? observedLedger, {
          change: 'ledger',
          read: 'ledger',
        }),
        queue: through(process.call, way.wrapQueue?.(tasks) ?? tasks, { create: 'queue' }),
        publisher: through(process.call, target, { publish: 'publisher' }),
      };
      work(ports).then(resolve, () => resolve(false));
    });

  const runTask = ({ body, scheduleTimeMs: etaMs }: Task): Promise<boolean> =>
    inProcess(way.wrapRepublisher, async ({ publisher, queue, ...options }) => {
      const ports = { publisher, queue, deadLetters: deadLettering(publisher, 'dead') };
      const run = republish(ports, { ...options, allowedTopics: [TOPIC], log: silent });
      return (await run({ body, etaMs })).status < 300;
    });
  tasks.dispatchTo(async (task) => {
    if (purgedTasks.has(task)) return { status: 200 };
    await sleep(clock, lagMs);
    // The queue ignores the result of a duplicate run.
    if (isFaulty()) clock.after(random.upTo(45_000), () => void runTask(task));
    return { status: (await runTask(task)) ? 200 : 500 };
  }, RETRY_MS);

  const deliver = async (write: Write, sent: Message): Promise<void> => {
    const attempt = () =>
      inProcess(way.wrapWriter, async ({ clock: processClock, ledger, queue }) => {
        const handler = delay(queue, { clock: processClock, topic: TOPIC, ledger })(async () => ack());
        const context = contextFor(processClock, { consumer: CONSUMER, source: SOURCE, log: silent });
        return (await handler(way.received?.(sent, clock.now()) ?? sent, context)).kind === 'ack';
      });
    while (!(await attempt())) await sleep(clock, RETRY_MS);
    write.answeredMs ??= now();
  };
  const transact = (write: Write): Promise<boolean> =>
    inProcess(undefined, async ({ clock: processClock, queue }) => {
      const api = schedules(memory, queue, {
        clock: processClock,
        consumer: CONSUMER,
        source: SOURCE,
        topic: TOPIC,
      });
      const parts = { data: write.name, scheduleCron: attributesOf(write.change, unitMs)['scheduleCron'] };
      const { afterCommit } = await memory.transact<{ afterCommit: () => Promise<void> }>((transaction) =>
        write.change === 'cancel' ? api.cancel(transaction, 'k') : api.put(transaction, 'k', parts),
      );
      write.answeredMs = now();
      await afterCommit();
      return true;
    });
  const begin = (each: Op, id: string): void => {
    if (each.kind === 'purge') return tasks.created.forEach((task) => purgedTasks.add(task));
    const write = { name: each.data ?? id, change: each.change, sentMs: now() };
    history.writes.push(write);
    if (each.kind === 'program') return void transact(write);
    const attributes = { scheduleKey: 'k', ...attributesOf(each.change, unitMs) };
    const sent = { id, data: Buffer.from(write.name), attributes, publishTime: new Date(clock.now()) };
    for (const afterMs of each.arrivals) clock.after(afterMs, () => void deliver(write, sent));
  };

  for (const [index, each] of ops.entries()) clock.after(each.sentMs, () => begin(each, `W${index}`));
  const sweep = sweepSchedules(observedLedger, way.wrapQueue?.(tasks) ?? tasks, { clock });
  while (now() < END * unitMs) {
    await clock.advance(Math.max(5 * MINUTE_MS, unitMs));
    if (ops.some(({ kind }) => kind !== 'message'))
      await sweep(contextFor(clock, { consumer: CONSUMER, log: silent }));
  }
  return { ...history, starts };
}
