/**
 * Simulates several messages that always kill their process ("killers"), with healthy streams in the same processes, in
 * virtual time. Only killers crash processes here, so no other message may be blocked.
 */
import fc from 'fast-check';
import { type Clock, sleep } from '#shared/core/clock.ts';
import type { Handler } from '#shared/core/handler.ts';
import { ack } from '#shared/core/outcome.ts';
import { streamWorkers } from '#shared/order/worker/stream-workers.ts';
import { memoryStreams } from '#shared/order/memory.ts';
import { streamPolicy } from '#shared/order/stream/options.ts';
import { type Permits, createPermits } from '#shared/order/stream/permits.ts';
import { isSuspect } from '#shared/order/stream/stream-state.ts';
import { streamSweep } from '#shared/order/sweep/sweep.ts';
import { virtualClock } from '#shared/testing/virtual-clock.ts';
import { startProcess } from '#shared/testing/engine/process.ts';
import { randomFrom } from '#shared/testing/engine/random.ts';
import { supervise } from '#shared/fixtures/supervisor.ts';
import { messageOf } from './bench.ts';
import { faultyStore, lost, type Request } from './faulty-store.ts';
import { CONSUMER, contextFor, refOf } from './schedule.ts';

export type Schedule = Readonly<{
  seed: number;
  processes: number;
  killers: number;
  innocents: number;
  numbers: number;
  /**
   * The sequence number of the message that crashes its process, in each stream whose key starts with "killer". Capped
   * at `numbers`.
   */
  killing: number;
  maxAttempts: number;
  spreadMs: number;
}>;

export const schedules: fc.Arbitrary<Schedule> = fc.record({
  seed: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
  processes: fc.integer({ min: 1, max: 3 }),
  killers: fc.integer({ min: 2, max: 5 }),
  innocents: fc.integer({ min: 2, max: 5 }),
  numbers: fc.integer({ min: 1, max: 6 }),
  killing: fc.integer({ min: 1, max: 6 }),
  maxAttempts: fc.constantFrom(2, 3, 3, 4),
  spreadMs: fc.constantFrom(1, 2_000, 30_000),
});

export type Invariant =
  /** Only a message that crashes its process may block its stream. */
  | 'innocent'
  /** A message that crashes its process starts at most `maxAttempts` times, and then blocks its stream. */
  | 'starts'
  /** No other handler runs in a process during the last attempt of a message that is suspected of a crash. */
  | 'alone'
  /** Every stream completes or blocks, and every message is acknowledged. */
  | 'end';

type Violation = Readonly<{ invariant: Invariant; text: string }>;

/** Creates the permits that decide which messages a process may start. */
export type Way = (clock: Clock) => Permits;

export const asBuilt: Way = createPermits;

const SWEEP_EVERY_MS = 10_000;
const LEASE_MS = 12_000;
const ACK_DEADLINE_MS = 30_000;
/**
 * The simulation's time limit. Recovery from each crash needs a lease expiry, a sweep and a process start. One message
 * causes at most five crashes.
 */
const LIMIT_MS = 7_200_000;

export async function play(way: Way, schedule: Schedule): Promise<readonly Violation[]> {
  const { processes, killers, innocents, numbers, maxAttempts, spreadMs } = schedule;
  const killing = Math.min(schedule.killing, numbers);
  const random = randomFrom(schedule.seed);
  const clock = virtualClock();
  const store = memoryStreams({ clock });
  const violations: Violation[] = [];
  const starts = new Map<string, number>();
  const broken = (invariant: Invariant, text: string): void =>
    void violations.push({ invariant, text: `${Math.round(clock.monotonic())} ms: ${text}` });
  const kills = (key: string, number: number): boolean => key.startsWith('killer') && number === killing;

  function startConsumer(died: () => void) {
    const process = startProcess<Request>(clock, {
      faultOf: () => ({ kind: 'none', beforeMs: random.upTo(20), afterMs: random.upTo(20) }),
      lost,
      died,
    });
    /** The messages that are running in this process, and whether each must run exclusively. */
    const running = new Map<string, boolean>();
    const handler: Handler = async ({ attributes: { sequenceKey: key = '', sequence } }) => {
      const number = Number(sequence);
      const name = `${key}#${number}`;
      starts.set(name, (starts.get(name) ?? 0) + 1);
      const state = store.stateOf(refOf(key));
      const isLast = state !== undefined && isSuspect(state) && state.attempts === maxAttempts - 1;
      const others = [...running].filter(([, isAlone]) => isLast || isAlone).map(([other]) => other);
      if (others.length > 0) broken('alone', `${name} began beside ${others.join(', ')}`);
      running.set(name, isLast);
      await sleep(process.clock, random.pick([0, 0, 100, 1_500, 4_000]));
      running.delete(name);
      if (kills(key, number)) process.crash();
      return process.alive() ? ack() : new Promise(() => undefined);
    };
    const policy = streamPolicy(faultyStore(store, process.call), {
      clock: process.clock,
      lease: `${LEASE_MS}ms`,
      retry: { min: '1s', max: '5s', maxAttempts },
    });
    const workers = streamWorkers(policy, way(process.clock));
    return { alive: process.alive, handler, workers, sweep: streamSweep(policy, workers.visit)(handler) };
  }

  const supervisor = supervise(
    processes,
    (_slot, died) => startConsumer(died),
    (restart) => void clock.after(500 + random.upTo(5_000), restart),
  );
  const someProcess = () => supervisor.at(random.upTo(processes));
  let unacknowledged = 0;

  const deliver = (key: string, number: number): void => {
    const { alive, workers, handler } = someProcess();
    const redeliver = clock.after(ACK_DEADLINE_MS, () => deliver(key, number));
    if (!alive()) return;
    const message = messageOf(number, { key });
    const context = contextFor(clock, ACK_DEADLINE_MS - 5_000);
    void workers.deliver(message, { key, number }, context, handler).then((outcome) => {
      if (!alive()) return;
      redeliver();
      if (outcome.kind === 'ack') unacknowledged -= 1;
      else clock.after(500 + random.upTo(5_000), () => deliver(key, number));
    });
  };
  const sweep = (): void => {
    clock.after(SWEEP_EVERY_MS, sweep);
    const one = someProcess();
    if (one.alive()) void one.sweep(contextFor(clock, 50_000, CONSUMER)).catch(() => undefined);
  };

  const keys = [
    ...Array.from({ length: killers }, (_, index) => `killer${index + 1}`),
    ...Array.from({ length: innocents }, (_, index) => `other${index + 1}`),
  ];
  for (const key of keys) {
    for (let number = 1; number <= numbers; number += 1) {
      unacknowledged += 1;
      clock.after(random.upTo(spreadMs), () => deliver(key, number));
    }
  }
  sweep();
  const isAtEnd = (key: string): boolean => {
    const state = store.stateOf(refOf(key));
    return state !== undefined && (state.blocked !== null || state.last === numbers) && state.lease === null;
  };
  while (clock.monotonic() < LIMIT_MS && !(unacknowledged === 0 && keys.every(isAtEnd)))
    await clock.advance(5_000);

  if (unacknowledged > 0) broken('end', `${unacknowledged} messages are not acknowledged`);
  for (const key of keys) {
    const state = store.stateOf(refOf(key));
    const next = (state?.last ?? 0) + 1;
    if (!isAtEnd(key)) broken('end', `${key} stands at ${next}`);
    else if (state?.blocked && !kills(key, next)) broken('innocent', `${key}#${next} is blocked`);
  }
  for (const [name, count] of starts) {
    const [key = '', number] = name.split('#');
    if (kills(key, Number(number)) && count > maxAttempts) broken('starts', `${name} started ${count} times`);
  }
  return violations;
}
