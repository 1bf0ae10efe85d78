/**
 * The republisher's ledger transitions: scheduled → firing → delivered. A task publishes only after a transaction has
 * confirmed that its entry is current, so an earlier cancellation or replacement always wins.
 *
 * A crash after the publish leaves the entry in `firing`. When the lease expires, the message is published again with
 * the same `dedupId`.
 */
import { randomUUID } from 'node:crypto';
import { type Clock, elapsedMs, readClocks } from '../core/clock.ts';
import { leaseLost, optionError, TransientError } from '../core/errors.ts';
import type { Log } from '../core/log.ts';
import { fireTask, markDeadLettered, markDelivered } from '../schedules/decide.ts';
import { isPending, PUBLISH_TIMEOUT_MS } from '../schedules/entry.ts';
import type { Ledger } from '../schedules/ledger.ts';
import { ATTR, count } from '../telemetry/instruments.ts';
import type { Delayed } from '../tasks/task-body.ts';

/** Permission to publish. For a task without a ledger entry, both methods do nothing. */
type PublishPermit = Readonly<{
  /** The message to publish: the task's own, or a newer one of the same debounced burst. */
  delayed: Delayed;
  /** Throws if the lease on the entry has expired. Call it just before publishing. */
  assertLease(): void;
  /** Records a confirmed publish. */
  delivered(): Promise<void>;
}>;

export type ScheduleFiring = Readonly<{
  /** Returns whether the task belongs to the key's current schedule. Call it before creating a follow-up task. */
  isCurrent(delayed: Delayed, log: Log): Promise<boolean>;
  /** Returns undefined if the task is outdated. Throws if another run of the task may be publishing. */
  fire(delayed: Delayed, log: Log): Promise<PublishPermit | undefined>;
  /** Ends the entry after a confirmed dead letter, so that the sweep creates no further task. */
  deadLettered(delayed: Delayed): Promise<void>;
}>;

/** Throws ConfigError if `publishTimeoutMs` exceeds the publish time that replacements and cancellations allow for. */
export function createScheduleFiring(
  ledger: Ledger | undefined,
  clock: Clock,
  publishTimeoutMs: number,
  newToken: () => string = randomUUID,
): ScheduleFiring {
  if (ledger !== undefined && publishTimeoutMs > PUBLISH_TIMEOUT_MS) {
    throw optionError(
      'publishTimeout',
      `${publishTimeoutMs}ms`,
      `at most ${PUBLISH_TIMEOUT_MS}ms with a ledger`,
    );
  }
  const requireLedger = (): Ledger => {
    if (ledger !== undefined) return ledger;
    // Publishing could deliver a canceled message, and dropping it could lose one.
    throw new TransientError(
      'LEDGER_MISSING',
      'The task has a ledger entry, but the republisher has no ledger. Pass the ledger option to republish().',
    );
  };
  return {
    async isCurrent({ entry }, log) {
      if (entry === undefined) return true;
      const { entry: currentEntry } = await requireLedger().read(entry.id);
      const isCurrent = currentEntry?.generation === entry.generation && isPending(currentEntry);
      if (!isCurrent) recordDroppedTask(log, entry.generation);
      return isCurrent;
    },

    async fire(delayed, log) {
      const { entry } = delayed;
      if (entry === undefined) return { ...NO_LEDGER_PERMIT, delayed };
      const { id, generation } = entry;
      const { change, times } = requireLedger();
      const leaseToken = newToken();
      // Measured before the request, so the local lease expires before the store's lease does.
      const sentAt = readClocks(clock);
      const leaseRequest = { generation, token: leaseToken, leaseMs: times.firingLeaseMs };
      const { answer } = await change(id, fireTask(delayed, leaseRequest));
      if (answer === 'drop') {
        recordDroppedTask(log, generation);
        return undefined;
      }
      if (answer === 'busy') {
        throw new TransientError(
          'FIRING_ELSEWHERE',
          'Another run of this task is publishing the message, or crashed recently. The queue will retry.',
        );
      }
      return {
        delayed: answer,
        assertLease() {
          if (elapsedMs(clock, sentAt) < times.firingLeaseMs) return;
          throw leaseLost('The lease on the schedule expired before the publish began.');
        },
        async delivered() {
          await change(id, markDelivered({ ...leaseRequest, ...answer.entry }));
          incrementScheduleMetric('delivered');
        },
      };
    },

    async deadLettered({ entry }) {
      if (entry === undefined) return;
      await requireLedger().change(entry.id, markDeadLettered(entry));
      incrementScheduleMetric('deadLettered');
    },
  };
}

const NO_LEDGER_PERMIT = { assertLease: () => undefined, delivered: () => Promise.resolve() };

/** Records a task whose schedule was already replaced, canceled or delivered. */
function recordDroppedTask(log: Log, generation: string): void {
  incrementScheduleMetric('dropped');
  log.info('Dropped a task whose schedule was already replaced, canceled or delivered.', { generation });
}

const incrementScheduleMetric = (result: string): void =>
  count('schedules', { [ATTR.consumer]: 'republisher', [ATTR.answer]: result });
