/** Lists every kind of plan, and sweeps the plans that have unfinished work. */
import { textOf } from '../../core/errors.ts';
import * as is from '../../core/options.ts';
import type { Swept } from '../../core/sweep.ts';
import { discard, edit, restore } from '../dead-letters/changes.ts';
import { relaunch } from '../dead-letters/relaunch.ts';
import { type Desk, notFound } from '../core/desk.ts';
import { JOB_KINDS } from './jobs.ts';
import { replay } from './replay.ts';
import { SAGA_KINDS } from './sagas.ts';
import { SCHEDULE_KINDS } from './schedule-plans.ts';
import { STREAM_KINDS } from './stream-plans.ts';
import { drive, type Until } from '../plans/drive.ts';
import type { Kind } from '../plans/kind.ts';
import { ACTIVE, isActive, type Plan } from '../plans/plan.ts';

export const KINDS: readonly Kind[] = [
  relaunch,
  edit,
  discard,
  restore,
  ...STREAM_KINDS,
  ...SCHEDULE_KINDS,
  ...SAGA_KINDS,
  ...JOB_KINDS,
  replay,
];

export function kindOf({ action }: Pick<Plan, 'action'>): Kind {
  const found = KINDS.find(({ name }) => name === action);
  if (found === undefined) throw notFound(`action ${action} in this version of Desk`);
  return found;
}

/** Higher than the limit on running plans, because concurrent requests can exceed that limit. */
const MOST_SWEPT = 20;

/**
 * Runs every unfinished plan until it ends or the monotonic clock reaches `until.deadline`. If there is no such plan,
 * the sweep costs one query. Rejects with TransientError `STORE_UNAVAILABLE` if that query fails.
 *
 * @example
 * await sweepPlans(desk, contextFor(desk.clock, { consumer: 'desk' }));
 */
export async function sweepPlans(desk: Desk, until: Until): Promise<Swept> {
  is.holding({ records: is.isObject })('desk', desk);
  is.holding({ deadline: is.number, signal: is.signal })('until', until);
  const { items, next } = await desk.records.list<Plan>('plans', { ...ACTIVE, limit: MOST_SWEPT });
  const driven = await Promise.all(items.map(({ value }) => tryToDrive(desk, value, until)));
  return {
    due: items.length,
    done: driven.filter((plan) => plan !== undefined && !isActive(plan)).length,
    failed: driven.filter((plan) => plan === undefined).length,
    isWhole: next === undefined,
  };
}

/** Returns undefined on failure. The plan keeps its last stored state, and a later sweep continues it. */
export async function tryToDrive(
  desk: Desk,
  plan: Pick<Plan, 'id' | 'action'>,
  until: Until,
): Promise<Plan | undefined> {
  try {
    return await drive(desk, kindOf(plan), plan.id, until);
  } catch (error) {
    desk.log.warn('A plan was interrupted. The next sweep will continue it.', {
      plan: plan.id,
      error: textOf(error),
    });
    return undefined;
  }
}
