/** Moves a project's clock from one due time to the next, so that the apps of the test's process keep up with it. */
import type { DevStack } from '../commands/dev/stack.ts';
import { isOutage } from '../faults/decide.ts';
import type { Apps } from './apps.ts';

type AdvancePorts = Readonly<{
  stack: DevStack;
  apps: Apps;
  idle(): Promise<void>;
  dueTimesMs(): readonly number[];
}>;

/** The retries of an outage make hundreds of steps, and a round of sweeps costs more than all the rest of a step. */
const OUTAGE_SWEEP_INTERVAL_MS = 15 * 60_000;

/** Due times that are closer together share a step, so that a burst of messages does not need one step for each. */
const SHARED_STEP_MS = 1_000;

/** A step ends on a due time. A throttled message that returned late would make all later ones wait in real time. */
function nextStepMs(dueTimesMs: readonly number[], nowMs: number): number {
  const waitsMs = dueTimesMs.map((dueMs) => dueMs - nowMs).toSorted((a, b) => a - b);
  const lastSharedMs = waitsMs.findLast((waitMs) => waitMs > 0 && waitMs <= SHARED_STEP_MS);
  return lastSharedMs ?? Math.max(waitsMs[0] ?? Infinity, SHARED_STEP_MS);
}

export async function advanceInSteps(
  { stack, apps, idle, dueTimesMs }: AdvancePorts,
  durationMs: number,
): Promise<void> {
  const { clock, faults } = stack;
  await idle();
  let sweptMs = clock.now();
  const endMs = sweptMs + durationMs;
  for (let isLastStep = false; !isLastStep; ) {
    const nowMs = clock.now();
    const stepMs = Math.max(Math.min(nextStepMs(dueTimesMs(), nowMs), endMs - nowMs), 0);
    isLastStep = nowMs + stepMs >= endMs;
    const hasOutage = faults.plan().rules.some(isOutage);
    const shouldSweep = isLastStep || !hasOutage || nowMs + stepMs - sweptMs >= OUTAGE_SWEEP_INTERVAL_MS;
    await (shouldSweep ? clock.advance(stepMs) : stack.advanceWithoutSweeps(stepMs));
    await Promise.all(apps.open().map((app) => app.clock.sync()));
    // Beside a stream's retry that the move has started, a sweep would conflict and back off in real time.
    await idle();
    if (!shouldSweep) continue;
    sweptMs = nowMs + stepMs;
    await Promise.all(apps.open().map((app) => app.sweep()));
    await idle();
  }
}
