/** Deprecated root exports for delayed messages and schedules. */
import type { Clock } from '../core/clock.ts';
import * as current from '../delay/republish.ts';
import type { SweepContext } from '../core/handler.ts';
import { isObject } from '../core/options.ts';
import type { LedgerTimes } from '../schedules/entry.ts';
import * as lazy from '../schedules/lazy-ledger.ts';
import type { Ledger } from '../schedules/ledger.ts';
import * as sweeps from '../schedules/sweep.ts';
import type { TaskQueue } from '../tasks/task-queue.ts';

/** @deprecated Import it from `pubsub-guarantees/delay`, where `clock`, `log`, `payloads` and `ledger` are options. */
export type RepublishPorts = current.RepublishPorts &
  Pick<current.RepublishOptions, 'clock' | 'log' | 'payloads' | 'ledger'>;

/** @deprecated Import it from `pubsub-guarantees/delay`. */
export function republish(
  ports: RepublishPorts,
  options: current.RepublishOptions,
): ReturnType<typeof current.republish> {
  isObject('ports', ports);
  const { publisher, queue, deadLetters, clock, log, payloads, ledger } = ports;
  const movedOptions = {
    ...(clock && { clock }),
    ...(log && { log }),
    ...(payloads && { payloads }),
    ...(ledger && { ledger }),
  };
  return current.republish({ publisher, queue, deadLetters }, { ...movedOptions, ...options });
}

/** @deprecated Import it from `pubsub-guarantees/schedules`, where the second argument is `{ times }`. */
export function lazyLedger(
  load: () => Promise<Ledger>,
  times?: LedgerTimes | lazy.LazyLedgerOptions,
): Ledger {
  if (times !== undefined) isObject('times', times);
  return lazy.lazyLedger(load, times !== undefined && 'firingLeaseMs' in times ? { times } : times);
}

/** @deprecated Use the result of `sweepSchedules` from `pubsub-guarantees/schedules`, where `recovered` is `done`. */
export type ScheduleSweep = Readonly<{ due: number; recovered: number; failed: number }>;

/** @deprecated Import it from `pubsub-guarantees/schedules`. */
export function sweepSchedules(
  ledger: Ledger,
  queue: TaskQueue,
  options?: Readonly<{ clock?: Clock }>,
): (context: SweepContext) => Promise<ScheduleSweep> {
  const sweep = sweeps.sweepSchedules(ledger, queue, options);
  return async (context) => {
    const { due, done, failed, refused } = await sweep(context);
    return { due, recovered: done, failed: failed + refused };
  };
}
