/** The clock of `guarantees()`: the system clock, or the local stack's clock, which can be frozen and advanced. */
import { sleep, systemClock } from '../core/clock.ts';
import { type StackClock, stackClock } from '../core/stack-clock.ts';
import { bad, type Environment, isHttpUrl, optional } from '../environment/index.ts';

/** How soon a waiting task notices that the stack's clock was moved. */
const POLL_INTERVAL_MS = 500;

export type AppClock = StackClock &
  Readonly<{
    /** Whether this is the local stack's clock. */
    isLocal: boolean;
    /** Reports a message's publish time, which proves a move of the stack's clock before `sync` has seen it. */
    observe(publishTime: Date): void;
    /** Resolves when the wall clock reaches `atMs` or the signal is aborted. Never rejects. */
    sleepUntil(atMs: number, signal: AbortSignal): Promise<void>;
  }>;

export function appClock(environment: Environment): AppClock {
  const realClock = systemClock();
  const controlUrl = optional(environment, 'LOCAL_STACK_CONTROL');
  // Without an emulator this is production, where the time must not be adjustable.
  if (controlUrl === undefined || optional(environment, 'PUBSUB_EMULATOR_HOST') === undefined) {
    return {
      ...realClock,
      isLocal: false,
      sync: () => Promise.resolve(),
      observe() {},
      sleepUntil: (atMs, signal) => sleep(realClock, atMs - realClock.now(), signal),
    };
  }
  if (!isHttpUrl(controlUrl))
    throw bad('LOCAL_STACK_CONTROL', controlUrl, 'the address of the local stack, http://host:port');
  const localStackClock = stackClock(controlUrl, realClock);
  let latestPublishTimeMs = 0;
  const now = (): number => Math.max(localStackClock.now(), latestPublishTimeMs);
  return {
    ...localStackClock,
    isLocal: true,
    now,
    observe(publishTime) {
      latestPublishTimeMs = Math.max(latestPublishTimeMs, publishTime.getTime());
    },
    async sleepUntil(atMs, signal) {
      while (now() < atMs) {
        await sleep(realClock, Math.min(atMs - now(), POLL_INTERVAL_MS), signal);
        if (signal.aborted) return;
        // The work that follows the wait reports an unreachable stack.
        await localStackClock.sync().catch(() => undefined);
      }
    },
  };
}
