/** Decides a plan's next step from the results so far. These functions are pure. */
import { countsOf, type Item, type Plan } from './plan.ts';

/** The canary is one item, then ten, then a hundred. A step begins when every item before it has its outcome. */
const CANARY = [1, 11, 111];
/** After the canary, this many failures among the recent results stop the plan. */
const MOST_FAILURES = 5;
const RECENT = 100;
/** Limits the messages sent to a consumer that has stopped working, and the reads that check for results. */
const MOST_IN_FLIGHT = 2_000;

const passed = ({ done, unknown }: Plan['counts']): number => done + unknown;
const canaryEnd = (counts: Plan['counts']): number | undefined => CANARY.find((end) => end > passed(counts));

export const isInCanary = ({ counts }: Pick<Plan, 'counts'>): boolean => canaryEnd(counts) !== undefined;

/** Whether the current canary step holds back further items. */
export function hasNextStep({ counts }: Pick<Plan, 'counts'>): boolean {
  const size = passed(counts) + counts.sent + counts.started + counts.pending;
  return size > (canaryEnd(counts) ?? Infinity);
}

/**
 * `stored` has the counts from the previous commit, and `known` has the current items. Starts items until at most
 * `batch` are started and still have no result.
 */
export function advance(
  stored: Plan,
  known: readonly Item[],
  batch: number,
): Readonly<{ plan: Plan; items: readonly Item[] }> {
  const plan = judge(stored, countsOf(known));
  if (plan.state !== 'running') return { plan, items: known };
  const { counts } = plan;
  const inFlight = counts.started + counts.sent;
  const step = (canaryEnd(counts) ?? Infinity) - passed(counts);
  const items = start(known, Math.min(batch - counts.started, Math.min(step, MOST_IN_FLIGHT) - inFlight));
  return { plan: { ...plan, counts: countsOf(items) }, items };
}

function judge(before: Plan, counts: Plan['counts']): Plan {
  const failures = counts.failed - before.counts.failed;
  const outcomes = '.'.repeat(passed(counts) - passed(before.counts)) + 'x'.repeat(failures);
  const plan = { ...before, counts, recent: (before.recent + outcomes).slice(-RECENT) };
  if (plan.state === 'stopped') return plan;
  if (failures > 0 && isInCanary(before)) return { ...plan, state: 'stopped', note: 'a canary item failed' };
  const recentFailures = plan.recent.replaceAll('.', '').length;
  if (recentFailures >= MOST_FAILURES)
    return { ...plan, state: 'stopped', note: `${recentFailures} of the last ${RECENT} items failed` };
  const isOver = counts.pending + counts.started + counts.sent === 0;
  return isOver ? { ...plan, state: 'done', note: undefined } : plan;
}

function start(items: readonly Item[], most: number): readonly Item[] {
  const busy = new Set<string | undefined>();
  let room = most;
  return items.map((item) => {
    const { status, orderingKey } = item;
    if (status !== 'pending' && status !== 'started' && status !== 'sent') return item;
    const isNext = orderingKey === undefined || !busy.has(orderingKey);
    busy.add(orderingKey);
    if (status !== 'pending' || !isNext || room <= 0) return item;
    room -= 1;
    return { ...item, status: 'started' };
  });
}
