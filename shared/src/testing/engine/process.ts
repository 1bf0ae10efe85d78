/**
 * A simulated process that can pause or die at any await. All of its requests go through `call`, and the plan decides
 * which ones fail.
 *
 * Requests that the process sent before it died are still applied, but it gets no replies and its timers never fire.
 * After a pause, replies arrive before overdue timers fire, which is the harder order for code that checks its clock.
 */
import type { Clock } from '../../core/clock.ts';
import { type Fault, send } from './faults.ts';
import { pausable } from './pausable.ts';

/** `before` means that the request is not sent yet. `after` means that it is applied, but the reply has not arrived. */
export type CrashTiming = 'before' | 'after';

export type FaultPlan<Request extends string = string> = Readonly<{
  /** Returns the fault for a request. It is called once per request. Default: no fault. */
  faultOf?(request: Request): Fault | undefined;
  /**
   * Returns whether the process dies at this point. It is called before each request and after each successful request.
   */
  dies?(request: Request, when: CrashTiming): boolean;
  /** Called once when the process dies, for example to start a replacement. */
  died?(): void;
  /** Creates the error for a request that was rejected or whose reply was lost. */
  lost(request: Request, description: string): Error;
}>;

export type Process<Request extends string = string> = Readonly<{
  /** The process's clock. Its timers wait during a pause and are dropped when the process dies. */
  clock: Clock;
  /**
   * Sends one request with its planned fault. The promise never settles if the process dies before the reply arrives.
   */
  call<Value>(request: Request, apply: () => Promise<Value>): Promise<Value>;
  /** A crash point that is not a request, for example inside a transaction. Returns whether the process survives. */
  pass(request: Request, when: CrashTiming): boolean;
  /** Resolves as soon as the process is not paused. It never resolves if the process is dead. */
  awake(): Promise<void>;
  alive(): boolean;
  /** Kills the process. Its code stops at the next await. */
  crash(): void;
  /** Pauses the process for this many milliseconds, replacing any current pause. It has no effect on a dead process. */
  pause(milliseconds: number): void;
}>;

export function startProcess<Request extends string = string>(
  clock: Clock,
  plan: FaultPlan<Request>,
): Process<Request> {
  /** Set while the process is paused or dead. Requests and replies wait for this promise. */
  let pausePromise: Promise<void> | undefined;
  let isAlive = true;
  const processClock = pausable(clock);

  const crash = (): void => {
    if (!isAlive) return;
    isAlive = false;
    processClock.pause();
    pausePromise = new Promise(() => {});
    plan.died?.();
  };
  const passCrashPoint = (request: Request, when: CrashTiming): boolean => {
    if (isAlive && plan.dies?.(request, when)) crash();
    return isAlive;
  };
  const waitUntilResumed = async (): Promise<void> => {
    while (pausePromise !== undefined) await pausePromise;
  };
  const sendWithFault = async <Value>(request: Request, apply: () => Promise<Value>): Promise<Value> => {
    const fault = plan.faultOf?.(request);
    if (fault?.kind !== 'crash')
      return send(clock, fault, apply, (description) => plan.lost(request, description));
    if (fault.when === 'after') await apply();
    crash();
    return new Promise(() => {});
  };

  return {
    clock: { now: processClock.now, monotonic: processClock.monotonic, after: processClock.after },
    async call(request, apply) {
      passCrashPoint(request, 'before');
      if (pausePromise !== undefined) await waitUntilResumed();
      try {
        const value = await sendWithFault(request, apply);
        passCrashPoint(request, 'after');
        return value;
      } finally {
        // Errors are also delivered only while the process is running.
        if (pausePromise !== undefined) await waitUntilResumed();
      }
    },
    pass: passCrashPoint,
    awake: waitUntilResumed,
    alive: () => isAlive,
    crash,
    pause(milliseconds) {
      if (!isAlive) return;
      const { promise, resolve } = Promise.withResolvers<void>();
      pausePromise = promise;
      processClock.pause();
      clock.after(milliseconds, () => {
        if (pausePromise === promise) pausePromise = undefined;
        resolve();
        // Replies that arrived during the pause are delivered before overdue timers fire.
        clock.after(0, () => {
          if (pausePromise === undefined) processClock.resume();
        });
      });
    },
  };
}
