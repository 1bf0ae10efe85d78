/**
 * Schedules an instance's timer, a delayed message (a tick) that carries a number called its arm. Timers are never
 * canceled. A new timer replaces the pending one only if it is due earlier, and ticks with an old arm are ignored. A
 * delivered tick that finds nothing due schedules the next one.
 */
import { type BackoffRange, exponentialBackoffMs } from '../async/backoff.ts';
import {
  resendDueMs,
  type Instance,
  isPastPointOfNoReturn,
  isEnded,
  awaitedActionOf,
  stepOf,
} from './instance.ts';

/** The minimum wait between a tick and the timer that it schedules. */
const MIN_TICK_INTERVAL_MS = 1_000;
/** The backoff after a definition's function has thrown. */
const FAILURE_BACKOFF: BackoffRange = { minMs: 2_000, maxMs: 600_000 };

export type InstanceWithTimer = Readonly<{
  instance: Instance;
  tick?: Readonly<{ arm: number; atMs: number }>;
}>;

/** `kind` is the event's kind. A tick, or the sweep's replacement for it, uses up the current timer. */
export function scheduleTimer(instance: Instance, kind: string, nowMs: number): InstanceWithTimer {
  const { armedAtMs, wakeAtMs: _previousWakeAtMs, ...rest } = instance;
  if (isEnded(instance)) return { instance: rest };
  const isTick = kind === 'tick' || kind === 'sweep';
  const dueAtMs = nextDueMs(instance, nowMs);
  const pendingTimerAtMs = isTick ? undefined : armedAtMs;
  if (pendingTimerAtMs !== undefined && pendingTimerAtMs <= dueAtMs) {
    return { instance: { ...rest, armedAtMs: pendingTimerAtMs, wakeAtMs: dueAtMs } };
  }
  const atMs = isTick ? Math.max(dueAtMs, nowMs + MIN_TICK_INTERVAL_MS) : dueAtMs;
  const timerNumber = instance.arm + 1;
  return {
    instance: { ...rest, arm: timerNumber, armedAtMs: atMs, wakeAtMs: dueAtMs },
    tick: { arm: timerNumber, atMs },
  };
}

export function nextDueMs(instance: Instance, nowMs: number): number {
  const { failure, plan, steps, state, deadlineAtMs } = instance;
  if (failure !== undefined) return nowMs + exponentialBackoffMs(failure.times, FAILURE_BACKOFF);
  const waitingSteps = plan
    .map(({ name }) => stepOf(steps, name))
    .filter((step) => awaitedActionOf(step) !== undefined);
  const resendTimes = waitingSteps.map((step) => resendDueMs(step, nowMs));
  // The deadline no longer matters once the pivot is being withdrawn or is done.
  const isWithdrawing = waitingSteps.some(({ status }) => status === 'withdrawing');
  const isDeadlineActive = state === 'running' && !isWithdrawing && !isPastPointOfNoReturn(instance);
  return Math.min(
    ...resendTimes,
    isDeadlineActive ? (deadlineAtMs ?? Infinity) : Infinity,
    nowMs + MAX_WAKE_INTERVAL_MS,
  );
}

/** Every unfinished instance is checked at least this often. */
const MAX_WAKE_INTERVAL_MS = 28 * 86_400_000;
