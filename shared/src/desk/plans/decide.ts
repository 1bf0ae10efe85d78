/** Decides a plan's next step from the results so far. These functions are pure. */
import { countsOf, type Item, type Plan } from './plan.ts';

/** The canary is one item, then ten, then a hundred. A step begins when every item before it has its outcome. */
const CANARY_STEP_ENDS = [1, 11, 111];
/** After the canary, this many failures among the recent results stop the plan. */
const MAX_RECENT_FAILURES = 5;
const RECENT_RESULT_COUNT = 100;
/** Limits the messages sent to a consumer that has stopped working, and the reads that check for results. */
const MAX_IN_FLIGHT = 2_000;

const countPassedItems = ({ done, unknown }: Plan['counts']): number => done + unknown;
const currentCanaryStepEnd = (counts: Plan['counts']): number | undefined =>
  CANARY_STEP_ENDS.find((end) => end > countPassedItems(counts));

export const isInCanary = ({ counts }: Pick<Plan, 'counts'>): boolean =>
  currentCanaryStepEnd(counts) !== undefined;

/** Whether the current canary step holds back further items. */
export function isLimitedByCanaryStep({ counts }: Pick<Plan, 'counts'>): boolean {
  const itemCount = countPassedItems(counts) + counts.sent + counts.started + counts.pending;
  return itemCount > (currentCanaryStepEnd(counts) ?? Infinity);
}

/**
 * `storedPlan` has the counts from the previous commit, and `currentItems` has the current items. Starts items until at most
 * `batchSize` are started and still have no result.
 */
export function advancePlan(
  storedPlan: Plan,
  currentItems: readonly Item[],
  batchSize: number,
): Readonly<{ plan: Plan; items: readonly Item[] }> {
  const plan = applyResults(storedPlan, countsOf(currentItems));
  if (plan.state !== 'running') return { plan, items: currentItems };
  const { counts } = plan;
  const inFlightCount = counts.started + counts.sent;
  const remainingInStep = (currentCanaryStepEnd(counts) ?? Infinity) - countPassedItems(counts);
  const items = startItems(
    currentItems,
    Math.min(batchSize - counts.started, Math.min(remainingInStep, MAX_IN_FLIGHT) - inFlightCount),
  );
  return { plan: { ...plan, counts: countsOf(items) }, items };
}

function applyResults(previousPlan: Plan, counts: Plan['counts']): Plan {
  const newFailureCount = counts.failed - previousPlan.counts.failed;
  const outcomeMarks =
    '.'.repeat(countPassedItems(counts) - countPassedItems(previousPlan.counts)) +
    'x'.repeat(newFailureCount);
  const plan = {
    ...previousPlan,
    counts,
    recent: (previousPlan.recent + outcomeMarks).slice(-RECENT_RESULT_COUNT),
  };
  if (plan.state === 'stopped') return plan;
  if (newFailureCount > 0 && isInCanary(previousPlan))
    return { ...plan, state: 'stopped', note: 'a canary item failed' };
  const recentFailureCount = plan.recent.replaceAll('.', '').length;
  if (recentFailureCount >= MAX_RECENT_FAILURES)
    return {
      ...plan,
      state: 'stopped',
      note: `${recentFailureCount} of the last ${RECENT_RESULT_COUNT} items failed`,
    };
  const isFinished = counts.pending + counts.started + counts.sent === 0;
  return isFinished ? { ...plan, state: 'done', note: undefined } : plan;
}

function startItems(items: readonly Item[], maxCount: number): readonly Item[] {
  const busyKeys = new Set<string | undefined>();
  let freeSlots = maxCount;
  return items.map((item) => {
    const { status, orderingKey } = item;
    if (status !== 'pending' && status !== 'started' && status !== 'sent') return item;
    const isFirstOfOrderingKey = orderingKey === undefined || !busyKeys.has(orderingKey);
    busyKeys.add(orderingKey);
    if (status !== 'pending' || !isFirstOfOrderingKey || freeSlots <= 0) return item;
    freeSlots -= 1;
    return { ...item, status: 'started' };
  });
}
