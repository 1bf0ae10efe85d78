/**
 * The state of one run: its clock, activities, steps, planned faults and trace.
 *
 * An activity is a delivery, or one pass of a sweep or relay. The current activity follows awaits and timers, so two
 * deliveries in one process do not mix their steps.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { type VirtualClock, virtualClock } from '../virtual-clock.ts';
import type { FaultKind, PlannedFault } from './case-name.ts';

/** The names of the built-in invariants. They are public through `ExploreError.invariant`. */
export const BUILT_IN_INVARIANTS = {
  lost: 'nothing is lost',
  awaited: 'the handler waits for its effects',
  tokens: 'tokens grow',
  names: 'a repeat carries the dedupId of the first time',
  ends: 'everything ends within an hour',
  order: 'first deliveries of a stream are in order',
  again: 'what is recorded as done does not run again',
  leases: 'two processes never hold the lease of one message',
  early: 'nothing is early',
  once: 'a transaction is committed at most once',
} as const;

/** The kind of a step determines which faults apply to it. */
export type StepKind = 'write' | 'read' | 'ack' | 'message';

const WRITE_FAULTS: readonly FaultKind[] = [
  'crash-before',
  'crash-after',
  'lost-reply',
  'error',
  'duplicate',
  'stall',
  'late',
];

/** For a read, a lost reply is the same as an error, and a late call changes nothing. */
const FAULTS_BY_STEP_KIND: Readonly<Record<StepKind, readonly FaultKind[]>> = {
  write: WRITE_FAULTS,
  read: ['crash-before', 'error', 'stall'],
  ack: ['crash-before', 'error', 'again'],
  message: ['late'],
};

/** A delivery, or a pass of a sweep, a relay or a worker. */
export type Activity = Readonly<{
  /** The activity's name in the trace, such as `delivery 2`. */
  label: string;
  /** The suffix of the activity's step IDs. It is empty for the first delivery. */
  suffix: string;
  /** The zero-based index of the activity's incoming message, or undefined for a pass. */
  message: number | undefined;
  /** Calls so far, by name. */
  counts: Map<string, number>;
  /**
   * Starts the activity again in another process after `afterMs`. It is absent if the activity cannot be duplicated.
   */
  repeat?: ((afterMs: number) => void) | undefined;
}>;

export type Step = Readonly<{ id: string; kind: StepKind; faults: readonly FaultKind[] }>;

export type TraceLine = Readonly<{ atMs: number; label: string; text: string; message: number | undefined }>;

export type Violation = Readonly<{ invariant: string; text: string; message?: number | undefined }>;

export type RunState = Readonly<{
  clock: VirtualClock;
  /** The steps, in the order in which they began. */
  steps: readonly Step[];
  lines: readonly TraceLine[];
  violations: readonly Violation[];
  /** Whether `say` records trace lines. Check it first, because formatting a line is slow. */
  isTraced: boolean;
  hasFaults: boolean;
  /** The calls to non-optional effects that have not returned yet. */
  unanswered: Set<Readonly<{ name: string; activity: Activity | undefined }>>;
  /** Whether an endless loop was detected. After that, no call returns. */
  isHalted(): boolean;
  current(): Activity | undefined;
  /** Runs `work` as a part of the activity. */
  within<Value>(activity: Activity, work: () => Value): Value;
  /** Starts a delivery or a pass. Deliveries are numbered across all messages. */
  begin(kind: string, message: number | undefined, repeat?: Activity['repeat']): Activity;
  /** Registers a step of the current activity, and returns its ID and planned fault. */
  step(name: string, kind: StepKind): Readonly<{ id: string; fault: FaultKind | undefined }>;
  say(text: string, activity?: Activity): void;
  broke(invariant: string, text: string, message?: number): void;
  /** Returns the planned faults whose step was never reached. */
  unreached(): readonly PlannedFault[];
}>;

const activityStorage = new AsyncLocalStorage<Activity>();

/** The limit per name and delivery. At one millisecond per call, the time limit alone would allow millions of calls. */
const MAX_CALLS_PER_NAME = 5_000;

/** The activity name for calls made outside any delivery or pass. */
const BACKGROUND_LABEL = 'background';

/** Binds `callback` to the current activity. */
export const bindToCurrentActivity = (callback: () => void): (() => void) => {
  const activity = activityStorage.getStore();
  return activity === undefined ? callback : () => activityStorage.run(activity, callback);
};

export function createRunState(faults: readonly PlannedFault[], isTraced: boolean): RunState {
  const clock = virtualClock();
  const plannedFaults = new Map(faults.map(({ step, kind }) => [step, kind]));
  const steps: Step[] = [];
  const traceLines: TraceLine[] = [];
  const violations: Violation[] = [];
  let isHalted = false;
  const activityCounts = new Map<string, number>();
  const backgroundActivity = activity(BACKGROUND_LABEL, `@${BACKGROUND_LABEL}1`, undefined, undefined);

  return {
    clock,
    steps,
    lines: traceLines,
    violations,
    isTraced,
    hasFaults: faults.length > 0,
    unanswered: new Set(),
    isHalted: () => isHalted,
    current: () => activityStorage.getStore(),
    within: (targetActivity, work) => activityStorage.run(targetActivity, work),
    begin(kind, message, repeat) {
      const activityNumber = (activityCounts.get(kind) ?? 0) + 1;
      activityCounts.set(kind, activityNumber);
      const isDelivery = kind === DELIVERY;
      const suffix = isDelivery
        ? activityNumber === 1
          ? ''
          : `@${activityNumber}`
        : `@${kind}${activityNumber}`;
      return activity(`${kind} ${activityNumber}`, suffix, message, repeat);
    },
    step(name, kind) {
      const { counts, suffix, repeat } = activityStorage.getStore() ?? backgroundActivity;
      const callNumber = (counts.get(name) ?? 0) + 1;
      counts.set(name, callNumber);
      if (callNumber === MAX_CALLS_PER_NAME) {
        isHalted = true;
        const text = `${name} was called ${MAX_CALLS_PER_NAME} times in one delivery. Check for an endless loop: an effect without a fake returns undefined.`;
        violations.push({ invariant: BUILT_IN_INVARIANTS.ends, text });
      }
      const id = `${name}#${callNumber}${suffix}`;
      const possibleFaults = FAULTS_BY_STEP_KIND[kind];
      steps.push({
        id,
        kind,
        faults: repeat ? possibleFaults : possibleFaults.filter((faultKind) => faultKind !== 'duplicate'),
      });
      const fault = plannedFaults.get(id);
      plannedFaults.delete(id);
      return { id, fault };
    },
    say(text, targetActivity = activityStorage.getStore() ?? backgroundActivity) {
      if (isTraced)
        traceLines.push({
          atMs: clock.monotonic(),
          label: targetActivity.label,
          text,
          message: targetActivity.message,
        });
    },
    broke(invariant, text, message) {
      violations.push({ invariant, text, message });
    },
    unreached: () => [...plannedFaults].map(([step, kind]) => ({ step, kind })),
  };
}

export const DELIVERY = 'delivery';

function activity(
  label: string,
  suffix: string,
  message: number | undefined,
  repeat: Activity['repeat'],
): Activity {
  return { label, suffix, message, counts: new Map(), repeat };
}
