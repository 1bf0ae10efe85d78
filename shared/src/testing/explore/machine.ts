/**
 * A process of the explored service: it runs the stage and the handler, and its calls are steps at which it fails as
 * planned. When it dies, what it had sent is applied, and it is never heard of again; another process takes its place.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { type Clock, sleep } from '../../core/clock.ts';
import { TransientError } from '../../core/errors.ts';
import type { Fault } from '../engine/faults.ts';
import { type Process, startProcess } from '../engine/process.ts';
import type { FaultKind } from './case-name.ts';
import { inSameActivity, type StepKind, type World } from './world.ts';

/** What a call says in the trace, and what comes of it. */
export type Call<Value> = Readonly<{
  name: string;
  kind: StepKind;
  /** What is called, with what: only asked for where the run is traced. */
  about(): string;
  apply(): Promise<Value>;
  /** The answer, for the trace. */
  answer(value: Value): string;
  /** The error of a call that is refused, or whose reply is lost. */
  lost?(text: string): Error;
}>;

export type Machine = Readonly<{
  /** Time as the process sees it. */
  clock: Clock;
  call<Value>(call: Call<Value>): Promise<Value>;
  /** Runs `work` in it: what a shared store is asked for from there is a call of this process. */
  run<Value>(work: () => Value): Value;
  isAlive(): boolean;
  /** Whether it would take a delivery now. */
  isAwake(): boolean;
  /** Calls back when it dies; at once where it has. */
  onDeath(callback: () => void): void;
  /** Names that no other process gives: for owners and the like. */
  newId(): string;
}>;

const running = new AsyncLocalStorage<Machine>();

/** The process that makes the current call. */
export function currentMachine(): Machine {
  const machine = running.getStore();
  if (machine === undefined) throw new Error('a store was called from outside of every process');
  return machine;
}

/** How long a call takes. */
const CALL_MS = 1;
/** Longer than a lease (30 s) and a delivery (60 s): when the process goes on, another one has taken over. */
export const STALL_MS = 75_000;
/** Longer than a caller waits for an answer, and than the pause before a message is delivered again. */
const LATE_MS = 15_000;

export const AGAIN_MS = 20_000;

export function startMachine(world: World, name: string): Machine {
  const { clock } = world;
  const planned = new Map<string, Fault>();
  const mourners: (() => void)[] = [];
  let stalledUntil = 0;
  let ids = 0;
  const lost = new Map<string, (text: string) => Error>();

  const process: Process = startProcess(clock, {
    faultOf: (id) => planned.get(id),
    lost: (id, how) => (lost.get(id) ?? unavailable)(`${id}: ${how}`),
    died() {
      for (const callback of mourners.splice(0)) callback();
    },
  });

  const machine: Machine = {
    clock: {
      now: process.clock.now,
      monotonic: process.clock.monotonic,
      after: (milliseconds, callback) => process.clock.after(milliseconds, inSameActivity(callback)),
    },
    call<Value>({ name: called, kind, about, apply, answer, lost: lostBy }: Call<Value>): Promise<Value> {
      // A call that ran beside the one at which the process died is never made.
      if (!process.alive() || world.isHalted()) return new Promise(() => {});
      const { id, fault } = world.step(called, kind);
      const activity = world.current();
      if (fault !== undefined) {
        if (lostBy !== undefined) lost.set(id, lostBy);
        const network = NETWORK[fault];
        if (network !== undefined) planned.set(id, network);
        const line = world.isTraced ? announce(fault, called, about) : undefined;
        if (line !== undefined) world.say(line, activity);
        if (fault === 'duplicate') activity?.repeat?.(0);
        if (fault === 'again') activity?.repeat?.(AGAIN_MS);
        if (fault === 'stall') {
          stalledUntil = clock.monotonic() + STALL_MS;
          process.pause(STALL_MS);
        }
      }
      return process.call(id, async () => {
        await sleep(clock, CALL_MS);
        const isHeard = fault === undefined ? undefined : AFTER[fault];
        try {
          // What arrives late is applied by a timer, and yet is the work of the delivery that sent it.
          const isLate = fault === 'late' && activity !== undefined;
          const value = await (isLate ? world.within(activity, apply) : apply());
          if (world.isTraced) world.say(`${about()} → ${answer(value)}${isHeard ?? ''}`, activity);
          return value;
        } catch (error) {
          if (world.isTraced) world.say(`${about()} → ${String(error)}${isHeard ?? ''}`, activity);
          throw error;
        }
      });
    },
    run: (work) => running.run(machine, work),
    isAlive: process.alive,
    isAwake: () => process.alive() && clock.monotonic() >= stalledUntil,
    onDeath(callback) {
      if (process.alive()) mourners.push(callback);
      else callback();
    },
    newId: () => `${name}-${(ids += 1)}`,
  };
  return machine;
}

/** What the network or the process does. The others are no fault of a call. */
const NETWORK: Readonly<Partial<Record<FaultKind, Fault>>> = {
  'crash-before': { kind: 'crash', when: 'before' },
  'crash-after': { kind: 'crash', when: 'after' },
  'lost-reply': { kind: 'reply lost' },
  error: { kind: 'refused' },
  late: { kind: 'delayed', byMs: LATE_MS },
};

/** The line of the trace for a fault that shows before the call is applied; undefined for the others. */
export function announce(fault: FaultKind, name: string, about: () => string): string | undefined {
  switch (fault) {
    case 'duplicate':
      return `✗ delivered a second time, before ${name}`;
    case 'again':
      return `✗ delivered once more ${AGAIN_MS / 1_000} s after its end`;
    case 'stall':
      return `✗ the process stalls for ${STALL_MS / 1_000} s before ${name}`;
    case 'crash-before':
      return `✗ the process dies before ${name}`;
    case 'error':
      return `${about()} ✗ fails, and is not applied`;
    case 'late':
      return `${about()} ✗ no answer: it is still on its way`;
    case 'crash-after':
    case 'lost-reply':
      return undefined;
  }
}

/** What follows on an answer in the trace. */
export const AFTER: Readonly<Partial<Record<FaultKind, string>>> = {
  'crash-after': '   ✗ then the process dies',
  'lost-reply': '   ✗ the reply is lost',
  late: '   (late)',
};

const unavailable = (text: string): Error => new TransientError('UNAVAILABLE', text);
