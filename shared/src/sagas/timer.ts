/**
 * Schedules an instance's timer, a delayed message (a tick) that carries a number called its arm. Timers are never
 * canceled. A new timer replaces the pending one only if it is due earlier, and ticks with an old arm are ignored. A
 * delivered tick that finds nothing due schedules the next one.
 */
import { type Growth, pauseAfter } from '../async/backoff.ts';
import { dueMs, type Instance, isDecided, isEnded, openAction, stepOf } from './instance.ts';

/** The minimum wait between a tick and the timer that it schedules. */
const SHORTEST_PAUSE_MS = 1_000;
/** The backoff after a definition's function has thrown. */
const PAUSES: Growth = { minMs: 2_000, maxMs: 600_000 };

export type Timed = Readonly<{
  instance: Instance;
  tick?: Readonly<{ arm: number; atMs: number }>;
}>;

/** `kind` is the event's kind. A tick, or the sweep's replacement for it, uses up the current timer. */
export function withTimer(instance: Instance, kind: string, nowMs: number): Timed {
  const { armedAtMs, wakeAtMs: _before, ...rest } = instance;
  if (isEnded(instance)) return { instance: rest };
  const isTick = kind === 'tick' || kind === 'sweep';
  const dueAtMs = nextDueMs(instance, nowMs);
  const armed = isTick ? undefined : armedAtMs;
  if (armed !== undefined && armed <= dueAtMs) {
    return { instance: { ...rest, armedAtMs: armed, wakeAtMs: dueAtMs } };
  }
  const atMs = isTick ? Math.max(dueAtMs, nowMs + SHORTEST_PAUSE_MS) : dueAtMs;
  const arm = instance.arm + 1;
  return { instance: { ...rest, arm, armedAtMs: atMs, wakeAtMs: dueAtMs }, tick: { arm, atMs } };
}

export function nextDueMs(instance: Instance, nowMs: number): number {
  const { failure, plan, steps, state, deadlineAtMs } = instance;
  if (failure !== undefined) return nowMs + pauseAfter(failure.times, PAUSES);
  const open = plan.map(({ name }) => stepOf(steps, name)).filter((step) => openAction(step) !== undefined);
  const times = open.map((step) => dueMs(step, nowMs));
  // The deadline no longer matters once the pivot is being withdrawn or is done.
  const isWithdrawing = open.some(({ status }) => status === 'withdrawing');
  const counts = state === 'running' && !isWithdrawing && !isDecided(instance);
  return Math.min(...times, counts ? (deadlineAtMs ?? Infinity) : Infinity, nowMs + LONGEST_WAKE_MS);
}

/** Every unfinished instance is checked at least this often. */
const LONGEST_WAKE_MS = 28 * 86_400_000;
