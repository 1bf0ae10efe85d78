/**
 * Finds the events that need not arrive: cancellations, and messages that were canceled or replaced. A change can come
 * too late, so such a message may also arrive, and is then checked like any other message.
 */
import { dueTimeOf } from './event.ts';
import type { Published } from './observed.ts';
import type { Trace } from './trace.ts';

/** A change does not excuse a message that had been due for this long, because that message was already lost. */
const MAX_OVERDUE_MS = 120_000;

export function supersededOf(traces: readonly Trace[]): ReadonlySet<Trace> {
  const schedules = Map.groupBy(traces.filter(changesSchedule), (trace) =>
    JSON.stringify([trace.logical.lane.name, attributeOf(trace, 'scheduleKey')]),
  );
  return new Set([...schedules.values()].flatMap(supersededInSchedule));
}

/** The change that was published last wins. If the last publish calls overlapped, any of them can be the winner. */
function supersededInSchedule(changes: readonly Trace[]): Trace[] {
  const lastStartMs = Math.max(...changes.map(startOf));
  const couldWin = (change: Trace): boolean => endOf(change) >= lastStartMs;
  const isDecided = changes.some(
    (change) => couldWin(change) && (isCancellation(change) || hasArrived(change)),
  );
  const wasChangedInTime = (change: Trace): boolean =>
    isCancellation(change) ||
    changes.some(
      (other) =>
        other !== change &&
        endOf(other) >= startOf(change) &&
        startOf(other) < dueMsOf(change) + MAX_OVERDUE_MS,
    );
  return changes.filter(
    (change) => !hasArrived(change) && (isDecided || !couldWin(change)) && wasChangedInTime(change),
  );
}

const changesSchedule = (trace: Trace): boolean =>
  trace.logical.lane.later &&
  attributeOf(trace, 'scheduleKey') !== '' &&
  confirmedCalls(trace).length > 0 &&
  trace.deadLetters.length === 0;

const confirmedCalls = ({ logical }: Trace): Published[] =>
  logical.calls.filter(({ messageId }) => messageId !== undefined);
const startOf = (trace: Trace): number =>
  Math.min(...confirmedCalls(trace).map(({ startMs = -Infinity }) => startMs));
const endOf = (trace: Trace): number =>
  Math.max(...confirmedCalls(trace).map(({ endMs = Infinity }) => endMs));

/** Only a `delay` is on the publish calls' clock, so a message with `deliverAt` never counts as overdue. */
const dueMsOf = (trace: Trace): number =>
  endOf(trace) + Math.max(...confirmedCalls(trace).map(({ event }) => dueTimeOf(event, 0) ?? Infinity));

const attributeOf = ({ logical }: Trace, name: string): string =>
  logical.calls[0]?.event.attributes[name] ?? '';
const isCancellation = (trace: Trace): boolean => attributeOf(trace, 'cancel').toLowerCase() === 'true';
const hasArrived = ({ arrivals }: Trace): boolean => arrivals.length > 0;
