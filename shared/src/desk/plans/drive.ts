/**
 * Runs a plan in rounds of about one second. Each round starts with one commit, which stores the previous round's
 * results and marks the next items as started. The driver then processes those items and checks for the results of sent
 * items. The commit is conditional on the plan's version, so no item starts after a pause or stop. If a driver crashes,
 * the next driver repeats its started items after the lease expires.
 */
import { randomUUID } from 'node:crypto';
import { forEachAtMost } from '../../async/pool.ts';
import { sleep } from '../../core/clock.ts';
import { toMilliseconds } from '../../core/duration.ts';
import { codeOf, PermanentError, textOf } from '../../core/errors.ts';
import type { SweepContext } from '../../core/handler.ts';
import { auditWrite } from '../core/audit.ts';
import type { Desk } from '../core/desk.ts';
import { parseInput } from '../core/parameters.ts';
import type { Write } from '../core/records.ts';
import { advance, hasNextStep } from './decide.ts';
import { noteOf } from './draft.ts';
import {
  DEFAULT_WAIT,
  failed,
  type Kind,
  type Outcome,
  RATE,
  UNCONFIRMED_WAIT,
  type Unfinished,
  WAITS,
} from './kind.ts';
import { liveGuard } from './live-traffic.ts';
import { changePlan, isActive, type Item, itemWrites, type Plan, progressOf, readItems } from './plan.ts';

export type Until = Pick<SweepContext, 'deadline' | 'signal'>;

const LEASE_MS = 30_000;
/** A round begins no further call after this time, so that only a call which hangs outlasts the lease. */
const ROUND_MS = 10_000;
const LOOK_AGAIN_MS = 250;
/** Each call may hold a message of 10 MB. */
const AT_ONCE = 10;

/** Returns the last state of the plan that it saw. Returns immediately if another driver holds the lease. */
export async function drive(desk: Desk, kind: Kind, id: string, { deadline, signal }: Until): Promise<Plan> {
  const { records, clock } = desk;
  const owner = randomUUID();
  const lease = () => ({ owner, untilMs: clock.now() + LEASE_MS });
  const { plan: acquired } = await changePlan(records, id, (plan) => ({
    plan: isActive(plan) && (plan.lease?.untilMs ?? 0) <= clock.now() ? { ...plan, lease: lease() } : plan,
  }));
  if (acquired.lease?.owner !== owner) return acquired;

  const rate = RATE.rate.parse('rate', acquired.input['rate']);
  const lookAtLive = liveGuard(desk, acquired);
  let stored: readonly Item[] = await readItems(records, acquired);
  const work = worker(desk, kind, acquired, stored);
  let round: Round = { items: stored, obstacle: undefined };
  for (;;) {
    const beganAt = clock.monotonic();
    const isLast = signal.aborted || beganAt >= deadline;
    const live = await lookAtLive();
    const { plan, items } = await changePlan(records, id, (before) => {
      if (before.lease?.owner !== owner) return { plan: before, items: stored };
      const noted = before.state === 'running' ? { ...before, note: round.obstacle ?? live.note } : before;
      const next = advance(noted, round.items, isLast || live.mustWait ? 0 : rate);
      const writes = [
        ...itemWrites(before, next.items, stored),
        ...finalRecord(before, next.plan, clock.now()),
      ];
      if (isLast || !isActive(next.plan))
        return { ...next, plan: { ...next.plan, lease: undefined }, writes };
      const isFresh = before.lease.untilMs - clock.now() > LEASE_MS - ROUND_MS;
      const isSame = writes.length === 0 && next.plan.note === before.note;
      return { ...next, plan: isSame && isFresh ? before : { ...next.plan, lease: lease() }, writes };
    });
    if (plan.lease?.owner !== owner) return plan;
    stored = items;
    const lengthMs = (plan.counts.started / rate) * 1_000;
    const isOver = (): boolean => signal.aborted || clock.monotonic() > beganAt + ROUND_MS;
    round = await work(items, { state: plan.state, watch: watchOf(plan), beganAt, lengthMs, isOver });
    const isHeldUp = live.mustWait || round.obstacle !== undefined;
    const pauseMs = isHeldUp ? 1_000 : lengthMs || LOOK_AGAIN_MS;
    await sleep(clock, beganAt + pauseMs - clock.monotonic(), signal);
  }
}

/** The totals are audited in the commit that ends the plan, so they are recorded exactly once. */
export function finalRecord(before: Plan, plan: Plan, atMs: number): readonly Write[] {
  const { id, state, applied, note } = plan;
  if (hasEnded(before) || !hasEnded(plan) || applied === undefined) return [];
  const input = JSON.stringify({ action: plan.action, reason: applied.reason });
  const outcome = `plan ${id} is ${state}${note === undefined ? '' : ` (${note})`}: ${progressOf(plan)}`;
  const record = { id: `plan-${id}`, atMs, actor: applied.by, how: applied.how, target: id, input, outcome };
  return [auditWrite({ ...record, action: 'plan ended' }, 'absent')];
}

const hasEnded = (plan: Plan): boolean => ['done', 'stopped'].includes(plan.state) && !isActive(plan);

/** `obstacle`: the last error for which an item is tried again. */
type Round = Readonly<{ items: readonly Item[]; obstacle: string | undefined }>;

/** How long an item that no store can confirm is watched for a new dead letter. That only protects unsent items. */
function watchOf(plan: Plan): string {
  if (plan.state === 'stopped' || plan.counts.pending === 0) return '0s';
  return hasNextStep(plan) ? DEFAULT_WAIT : UNCONFIRMED_WAIT;
}

type Pace = Readonly<{
  state: Plan['state'];
  watch: string;
  beganAt: number;
  lengthMs: number;
  isOver(): boolean;
}>;

const INTERRUPTED: Outcome = {
  status: 'unknown',
  note: 'the plan was stopped before this item had a result',
};

function worker(desk: Desk, kind: Kind, plan: Plan, found: readonly Item[]) {
  const { clock } = desk;
  const run = { desk, plan: plan.id, input: parseInput(kind.parameters, plan.input) };
  const chosenWait = WAITS.wait.parse('wait', plan.input['wait']);
  const wait = chosenWait ?? DEFAULT_WAIT;
  /** Items on which an earlier call may have taken effect. */
  const tried = new Set(found.filter(({ status }) => status === 'started').map(({ id }) => id));
  const lookAt = new Map<string, number>();

  const giveUp = async (item: Item, outcome: Outcome): Promise<Item> => {
    await kind.abandon?.(run, item);
    return end(item, outcome);
  };

  const act = async (item: Item): Promise<Item> => {
    const isRepeat = tried.has(item.id);
    tried.add(item.id);
    const answer = await kind.act(run, item);
    if (answer.status === 'sent')
      return { ...item, status: 'sent', sent: { atMs: clock.now(), receipt: answer.receipt } };
    if (answer.status !== 'changed' || !isRepeat) return end(item, answer);
    return end(item, {
      ...answer,
      note: `${answer.note}; an interrupted attempt of this plan may have caused that`,
    });
  };

  const confirm = async (
    item: Item,
    { atMs, receipt }: NonNullable<Item['sent']>,
    watch: string,
  ): Promise<Item> => {
    const ageMs = clock.now() - atMs;
    const isOverdue = ageMs >= toMilliseconds(wait);
    if (!isOverdue && clock.monotonic() < (lookAt.get(item.id) ?? 0)) return item;
    // Each check is a billed read, so the interval grows with the time waited.
    lookAt.set(item.id, clock.monotonic() + ageMs / 2);
    const mayEndUnconfirmed = ageMs >= toMilliseconds(chosenWait ?? watch);
    const verdict = await kind.confirm?.(run, item, { receipt, isOverdue, mayEndUnconfirmed });
    if (verdict !== undefined) return end(item, verdict);
    return isOverdue ? giveUp(item, failed(`no result within ${wait}; the item may still run`)) : item;
  };

  return async (
    before: readonly Item[],
    { state, watch, beganAt, lengthMs, isOver }: Pace,
  ): Promise<Round> => {
    const items = [...before];
    let obstacle: string | undefined;
    const visit = async ([index, item]: readonly [number, Item]): Promise<void> => {
      try {
        if (item.sent !== undefined) items[index] = await confirm(item, item.sent, watch);
        else if (state === 'running') items[index] = await act(item);
        else if (state === 'stopped') items[index] = await giveUp(item, INTERRUPTED);
      } catch (error) {
        const note = `${codeOf(error)}: ${textOf(error)}`;
        const isPermanent = error instanceof PermanentError;
        if (isPermanent || state === 'stopped') {
          items[index] = await giveUp(item, { status: isPermanent ? 'failed' : 'unknown', note });
        } else obstacle = noteOf(`retrying after an error: ${note}`);
      }
    };
    // The calls are spread over the round, so that live messages never queue behind a burst.
    const spread = (status: Item['status']): Promise<void> => {
      const due = [...before.entries()].filter(([, item]) => item.status === status);
      const visitInTime = async (entry: readonly [number, Item], place: number): Promise<void> => {
        const earlyMs = beganAt + (lengthMs * place) / due.length - clock.monotonic();
        if (earlyMs > 0) await sleep(clock, earlyMs);
        await visit(entry);
      };
      return forEachAtMost(AT_ONCE, due, visitInTime, isOver);
    };
    await Promise.all([spread('started'), spread('sent')]);
    return { items, obstacle };
  };
}

const end = (item: Item, { status, note = item.note }: Outcome | Unfinished): Item => ({
  ...item,
  status,
  note: noteOf(note),
  sent: undefined,
});
