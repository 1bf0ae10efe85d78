/**
 * A simulated process that runs the stage and the handler. Each of its calls is a step where a planned fault can occur.
 * If it dies, the calls that it already sent are still applied, and another process replaces it.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { type Clock, sleep } from '../../core/clock.ts';
import { TransientError } from '../../core/errors.ts';
import type { Fault } from '../engine/faults.ts';
import { type Process, startProcess } from '../engine/process.ts';
import type { FaultKind } from './case-name.ts';
import { inSameActivity, type StepKind, type World } from './world.ts';

/** A call, with its description for the trace. */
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
  /** Like `isAwake`, but false in the instant at which a stall ends, when its overdue timers may not have fired yet. */
  hasCaughtUp(): boolean;
  /** Calls back when the process dies, or immediately if it is already dead. */
  onDeath(callback: () => void): void;
  /** Names that no other process gives: for owners and the like. */
  newId(): string;
}>;

const machineStorage = new AsyncLocalStorage<Machine>();

/** The process that makes the current call. */
export function currentMachine(): Machine {
  const machine = machineStorage.getStore();
  if (machine === undefined) throw new Error('A store was called from outside a simulated process.');
  return machine;
}

/** How long a call takes. */
const CALL_MS = 1;
/** Longer than a lease (30 s) and the ack deadline (60 s), so another process takes over during a stall. */
export const STALL_MS = 75_000;
/** Longer than both a caller's timeout and the first redelivery backoff. */
const LATE_MS = 15_000;

export const REDELIVERY_DELAY_MS = 20_000;

export function startMachine(world: World, name: string): Machine {
  const { clock } = world;
  const plannedFaults = new Map<string, Fault>();
  const deathListeners: (() => void)[] = [];
  let stalledUntil = -Infinity;
  let ids = 0;
  const errorFactories = new Map<string, (text: string) => Error>();

  const process: Process = startProcess(clock, {
    faultOf: (id) => plannedFaults.get(id),
    lost: (id, description) => (errorFactories.get(id) ?? unavailableError)(`${id}: ${description}`),
    died() {
      for (const callback of deathListeners.splice(0)) callback();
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
        if (lostBy !== undefined) errorFactories.set(id, lostBy);
        const network = NETWORK_FAULTS[fault];
        if (network !== undefined) plannedFaults.set(id, network);
        const line = world.isTraced ? describeFault(fault, called, about) : undefined;
        if (line !== undefined) world.say(line, activity);
        if (fault === 'duplicate') activity?.repeat?.(0);
        if (fault === 'again') activity?.repeat?.(REDELIVERY_DELAY_MS);
        if (fault === 'stall') {
          stalledUntil = clock.monotonic() + STALL_MS;
          process.pause(STALL_MS);
        }
      }
      return process.call(id, async () => {
        await sleep(clock, CALL_MS);
        const faultSuffix = fault === undefined ? undefined : RESULT_SUFFIXES[fault];
        try {
          // What arrives late is applied by a timer, and yet is the work of the delivery that sent it.
          const isLate = fault === 'late' && activity !== undefined;
          const value = await (isLate ? world.within(activity, apply) : apply());
          if (world.isTraced) world.say(`${about()} → ${answer(value)}${faultSuffix ?? ''}`, activity);
          return value;
        } catch (error) {
          if (world.isTraced) world.say(`${about()} → ${String(error)}${faultSuffix ?? ''}`, activity);
          throw error;
        }
      });
    },
    run: (work) => machineStorage.run(machine, work),
    isAlive: process.alive,
    isAwake: () => process.alive() && clock.monotonic() >= stalledUntil,
    hasCaughtUp: () => process.alive() && clock.monotonic() > stalledUntil,
    onDeath(callback) {
      if (process.alive()) deathListeners.push(callback);
      else callback();
    },
    newId: () => `${name}-${(ids += 1)}`,
  };
  return machine;
}

/** The faults that affect a call. The remaining kinds affect a delivery. */
const NETWORK_FAULTS: Readonly<Partial<Record<FaultKind, Fault>>> = {
  'crash-before': { kind: 'crash', when: 'before' },
  'crash-after': { kind: 'crash', when: 'after' },
  'lost-reply': { kind: 'reply lost' },
  error: { kind: 'refused' },
  late: { kind: 'delayed', byMs: LATE_MS },
};

/** The line of the trace for a fault that shows before the call is applied; undefined for the others. */
export function describeFault(fault: FaultKind, name: string, about: () => string): string | undefined {
  switch (fault) {
    case 'duplicate':
      return `✗ delivered a second time, before ${name}`;
    case 'again':
      return `✗ redelivered ${REDELIVERY_DELAY_MS / 1_000} s after this delivery ends`;
    case 'stall':
      return `✗ the process stalls for ${STALL_MS / 1_000} s before ${name}`;
    case 'crash-before':
      return `✗ the process dies before ${name}`;
    case 'error':
      return `${about()} ✗ fails, and is not applied`;
    case 'late':
      return `${about()} ✗ fails now, and is applied later`;
    case 'crash-after':
    case 'lost-reply':
      return undefined;
  }
}

/** The text that follows a call's result in the trace. */
export const RESULT_SUFFIXES: Readonly<Partial<Record<FaultKind, string>>> = {
  'crash-after': '   ✗ then the process dies',
  'lost-reply': '   ✗ the reply is lost',
  late: '   (late)',
};

const unavailableError = (text: string): Error => new TransientError('UNAVAILABLE', text);
