/** Deprecated clocks that take their wall time from the local stack. Timers and monotonic time stay the process's own. */
import { type Clock, systemClock } from '../core/clock.ts';
import { bad, type Environment, isHttpUrl } from '../environment/index.ts';
import { stackClock } from '../core/stack-clock.ts';

/** @deprecated Use `Clock`. */
export type LocalClock = Clock &
  Readonly<{
    /** Reads the stack's time. Rejects with TransientError `CLOCK_UNREACHABLE` and keeps the previous reading. */
    sync(): Promise<void>;
  }>;

/** @deprecated Use `systemClock()`. The local stack sets the time of the processes that it starts. */
export function localClock(controlUrl: string, realClock: Clock = systemClock()): LocalClock {
  return stackClock(controlUrl, realClock);
}

/** @deprecated Use `systemClock()`. The local stack sets the time of the processes that it starts. */
export function clockFrom(environment: Environment): LocalClock {
  const url = environment['LOCAL_STACK_CONTROL'];
  // Without an emulator this is production, where the time must not be adjustable.
  if (!url || !environment['PUBSUB_EMULATOR_HOST'])
    return { ...systemClock(), sync: () => Promise.resolve() };
  if (isHttpUrl(url)) return localClock(url);
  throw bad('LOCAL_STACK_CONTROL', url, 'the control address of the local stack, http://host:port');
}
