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
import { bindToCurrentActivity, type StepKind, type RunState } from './world.ts';

/** A call, with its description for the trace. */
export type Call<Value> = Readonly<{
  name: string;
  kind: StepKind;
  /** Describes the call and its arguments. It is called only if the run is traced. */
  about(): string;
  apply(): Promise<Value>;
  /** Describes the call's result for the trace. */
  answer(value: Value): string;
  /** Creates the error for a call that is rejected or whose reply is lost. */
  lost?(text: string): Error;
}>;

export type SimulatedProcess = Readonly<{
  /** The process's clock. Its timers do not fire while the process is stalled or dead. */
  clock: Clock;
  call<Value>(call: Call<Value>): Promise<Value>;
  /** Runs `work` in this process, so that its calls to shared stores count as calls of this process. */
  run<Value>(work: () => Value): Value;
  isAlive(): boolean;
  /** Returns whether the process can take a delivery now: it is alive and not stalled. */
  isAwake(): boolean;
  /** Like `isAwake`, but false in the instant at which a stall ends, when its overdue timers may not have fired yet. */
  hasCaughtUp(): boolean;
  /** Calls back when the process dies, or immediately if it is already dead. */
  onDeath(callback: () => void): void;
  /** Returns an ID that is unique across all processes, for example for a lease owner. */
  newId(): string;
}>;

const currentProcessStorage = new AsyncLocalStorage<SimulatedProcess>();

/** Returns the simulated process that makes the current call. */
export function currentProcess(): SimulatedProcess {
  const simulatedProcess = currentProcessStorage.getStore();
  if (simulatedProcess === undefined) throw new Error('A store was called from outside a simulated process.');
  return simulatedProcess;
}

/** The virtual duration of each call. */
const CALL_DURATION_MS = 1;
/** Longer than a lease (30 s) and the ack deadline (60 s), so another process takes over during a stall. */
export const STALL_MS = 75_000;
/** Longer than both a caller's timeout and the first redelivery backoff. */
const LATE_CALL_DELAY_MS = 15_000;

export const REDELIVERY_DELAY_MS = 20_000;

export function startSimulatedProcess(runState: RunState, name: string): SimulatedProcess {
  const { clock } = runState;
  const plannedFaults = new Map<string, Fault>();
  const deathListeners: (() => void)[] = [];
  let stalledUntil = -Infinity;
  let idCount = 0;
  const errorFactories = new Map<string, (text: string) => Error>();

  const process: Process = startProcess(clock, {
    faultOf: (id) => plannedFaults.get(id),
    lost: (id, description) => (errorFactories.get(id) ?? unavailableError)(`${id}: ${description}`),
    died() {
      for (const callback of deathListeners.splice(0)) callback();
    },
  });

  const simulatedProcess: SimulatedProcess = {
    clock: {
      now: process.clock.now,
      monotonic: process.clock.monotonic,
      after: (milliseconds, callback) => process.clock.after(milliseconds, bindToCurrentActivity(callback)),
    },
    call<Value>({
      name: callName,
      kind,
      about,
      apply,
      answer,
      lost: createLostError,
    }: Call<Value>): Promise<Value> {
      // A dead process makes no more calls, even if they were concurrent with the call at which it died.
      if (!process.alive() || runState.isHalted()) return new Promise(() => {});
      const { id, fault } = runState.step(callName, kind);
      const activity = runState.current();
      if (fault !== undefined) {
        if (createLostError !== undefined) errorFactories.set(id, createLostError);
        const networkFault = NETWORK_FAULTS[fault];
        if (networkFault !== undefined) plannedFaults.set(id, networkFault);
        const line = runState.isTraced ? describeFault(fault, callName, about) : undefined;
        if (line !== undefined) runState.say(line, activity);
        if (fault === 'duplicate') activity?.repeat?.(0);
        if (fault === 'again') activity?.repeat?.(REDELIVERY_DELAY_MS);
        if (fault === 'stall') {
          stalledUntil = clock.monotonic() + STALL_MS;
          process.pause(STALL_MS);
        }
      }
      return process.call(id, async () => {
        await sleep(clock, CALL_DURATION_MS);
        const faultSuffix = fault === undefined ? undefined : RESULT_SUFFIXES[fault];
        try {
          // A timer applies a late call, but the call still belongs to the delivery that sent it.
          const isLate = fault === 'late' && activity !== undefined;
          const value = await (isLate ? runState.within(activity, apply) : apply());
          if (runState.isTraced) runState.say(`${about()} → ${answer(value)}${faultSuffix ?? ''}`, activity);
          return value;
        } catch (error) {
          if (runState.isTraced) runState.say(`${about()} → ${String(error)}${faultSuffix ?? ''}`, activity);
          throw error;
        }
      });
    },
    run: (work) => currentProcessStorage.run(simulatedProcess, work),
    isAlive: process.alive,
    isAwake: () => process.alive() && clock.monotonic() >= stalledUntil,
    hasCaughtUp: () => process.alive() && clock.monotonic() > stalledUntil,
    onDeath(callback) {
      if (process.alive()) deathListeners.push(callback);
      else callback();
    },
    newId: () => `${name}-${(idCount += 1)}`,
  };
  return simulatedProcess;
}

/** The faults that affect a call. The remaining kinds affect a delivery. */
const NETWORK_FAULTS: Readonly<Partial<Record<FaultKind, Fault>>> = {
  'crash-before': { kind: 'crash', when: 'before' },
  'crash-after': { kind: 'crash', when: 'after' },
  'lost-reply': { kind: 'reply lost' },
  error: { kind: 'refused' },
  late: { kind: 'delayed', byMs: LATE_CALL_DELAY_MS },
};

/** Returns the trace line for a fault that occurs before the call is applied, or undefined for any other fault. */
export function describeFault(
  fault: FaultKind,
  name: string,
  describeCall: () => string,
): string | undefined {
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
      return `${describeCall()} ✗ fails, and is not applied`;
    case 'late':
      return `${describeCall()} ✗ fails now, and is applied later`;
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
