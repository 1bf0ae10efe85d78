/** A recurring message that runs beside a simulation's other messages, and the check of its occurrences. */
import { START_MS } from '#shared/testing/virtual-clock.ts';
import type { Breach, History } from './history.ts';
import { WANTED_ATTRIBUTES } from './samples.ts';

const ID = 'recurring';
const MINUTE_MS = 60_000;
/** By this occurrence the faults have ended, the slowest request has arrived, and overdue occurrences have run. */
const CALM_DUE_MS = 7 * MINUTE_MS;
export const CANCEL_MS = CALM_DUE_MS + 50_000;

/** It has a value for each selector, and all occurrences have the same `dedupId` in their body. */
const data = Buffer.from(
  JSON.stringify({
    id: ID,
    dedupId: ID,
    scheduleKey: ID,
    tenant: ID,
    delay: '0s',
    deliverAt: new Date(START_MS).toISOString(),
  }),
);
const attributes = { ...WANTED_ATTRIBUTES, scheduleKey: ID };

/** Sets the schedule, sets it again and cancels it. */
export const RECURRING_MESSAGES = [
  ...[0, 100_000].map((atMs) => ({ atMs, data, attributes: { ...attributes, scheduleCron: '* * * * *' } })),
  { atMs: CANCEL_MS, data, attributes: { ...attributes, cancel: 'true' } },
];

export const recurringRunsOnTime = (history: History): readonly Breach[] =>
  Array.from(findMistakes(history), (text) => [{ id: ID, key: ID }, text]);

function* findMistakes(history: History): Iterable<string> {
  if (!history.observed.traffic.isRecurring) return;
  const starts = history.facts('started', { id: ID }).map(({ atMs, attributes: { dedupId = '' } = {} }) => ({
    atMs,
    dueMs: Date.parse(dedupId.split('/')[1] ?? '') - START_MS,
  }));
  for (const { atMs, dueMs } of starts) {
    if (dueMs % MINUTE_MS !== 0) yield 'started without being an occurrence';
    if (atMs < dueMs) yield `started early for ${dueMs} ms`;
    if (dueMs > CANCEL_MS) yield 'started after its cancellation';
  }
  const { consumers } = history.observed;
  const letters = consumers.flatMap((each) => history.facts('dead letter', { id: ID }, each));
  for (const { detail = '' } of letters)
    if (!['MAX_DELIVERY_ATTEMPTS', 'EXPIRED'].includes(detail))
      yield `is a dead letter with the reason ${detail}`;
  // A request that expired or became a dead letter has set no schedule.
  const isSet = history.facts('acked', { id: ID }, consumers[0]).some(({ detail }) => detail === 'scheduled');
  const calmStarts = starts.filter(({ dueMs }) => dueMs === CALM_DUE_MS).length;
  if (isSet && calmStarts !== 1) yield `started ${calmStarts} times for an occurrence without faults`;
}
