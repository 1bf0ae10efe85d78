/** Gives one schedule a new due time, for the plans that move or deliver schedules. */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { hashOf } from '../../core/hash.ts';
import type { Message } from '../../core/message.ts';
import { encodeMessage } from '../../core/stored-message.ts';
import type { PayloadStore } from '../../payload/payload-store.ts';
import { type ChangeResult, move, MOVED_PREFIX, type Rule } from '../../schedules/decide.ts';
import { importCronerFor } from '../../schedules/notices.ts';
import { loadPayload } from '../../tasks/claim-check.ts';
import { type Delayed, payloadOwnerOf } from '../../tasks/task-body.ts';
import { findHoldAfterMove } from '../diagnosis/held-schedule.ts';
import { type Hold, isoTime } from '../diagnosis/status.ts';
import { changedResult, type ItemResult, type PlanRun } from '../plans/kind.ts';
import type { Item } from '../plans/plan.ts';
import { locateSchedule } from './schedules.ts';

export const UNCHANGED_RESULTS = {
  tooLate: changedResult('too late: it was delivered at its old time'),
  superseded: changedResult('it was replaced or cancelled since the dry run'),
} as const;

/** The entry as the plan has left it. */
export type MoveReceipt = Readonly<{ id: string; generation: string; dueMs: number }>;

const MOVED_GENERATION = new RegExp(`^${MOVED_PREFIX}([0-9a-f]{12})-`);

/** The plan that gave a schedule this generation; undefined if its publisher did. */
export const planIdOfMove = (generation: string): string | undefined =>
  MOVED_GENERATION.exec(generation)?.[1];

/** A time in the past becomes the present, so that every change published until now counts as in time. */
export async function moveSchedule(
  { desk, plan, input }: PlanRun<Readonly<{ consumer: string | undefined }>>,
  item: Item,
  dueTimeOf: (dueMs: number) => number,
): Promise<ItemResult | Readonly<{ status: 'sent'; receipt: MoveReceipt }>> {
  const { ledger, payloads, id } = locateSchedule(desk, input, item.id);
  // A retry computes the same generation, so it does not move the schedule twice.
  const generation = `${MOVED_PREFIX}${plan}-${hashOf(id).slice(0, 18)}`;
  const { entry } = await ledger.read(id);
  const previousDelayed = entry?.generation === item.version ? entry.delayed : undefined;
  const dueMs = previousDelayed
    ? Math.max(dueTimeOf(previousDelayed.dueTimeMs), Math.floor(desk.clock.now()))
    : (entry?.dueTimeMs ?? 0);
  const delayed =
    previousDelayed && (await withNewDueTime(previousDelayed, dueMs, { id, generation }, payloads));
  const croner = await importCronerFor(previousDelayed);
  const moveUnlessHeld: Rule<ChangeResult<'moved'> | Hold> = (current, nowMs, notices) => {
    const hold = current?.generation === item.version && findHoldAfterMove(current, notices, croner);
    return hold
      ? { answer: hold }
      : move({ from: item.version, generation, delayed }, ledger.times)(current, nowMs);
  };
  const { answer, released } = await ledger.change(id, moveUnlessHeld, delayed?.usesNotices === true);
  const unusedPayload = answer === 'moved' ? released : delayed?.payload;
  if (unusedPayload !== undefined) await payloads.done(unusedPayload);
  if (answer === 'moved') return { status: 'sent', receipt: { id, generation, dueMs } };
  return typeof answer === 'string' ? UNCHANGED_RESULTS[answer] : changedResult(answer.reason);
}

/** A large message is stored again, because its payload contains the due time and expires by it. */
async function withNewDueTime(
  previousDelayed: Delayed,
  dueTimeMs: number,
  entry: NonNullable<Delayed['entry']>,
  payloads: PayloadStore,
): Promise<Delayed> {
  const withDeliveredAfter = (message: Message): Message =>
    ATTRIBUTE.deliveredAfter in message.attributes
      ? {
          ...message,
          attributes: { ...message.attributes, [ATTRIBUTE.deliveredAfter]: isoTime(dueTimeMs) },
        }
      : message;
  const delayed = {
    ...previousDelayed,
    entry,
    dueTimeMs,
    scheduleTimeMs: dueTimeMs,
    message: withDeliveredAfter(previousDelayed.message),
  };
  if (previousDelayed.payload === undefined) return delayed;
  const encodedMessage = encodeMessage(
    withDeliveredAfter((await loadPayload(previousDelayed, payloads)).message),
  );
  return { ...delayed, payload: await payloads.put(payloadOwnerOf(delayed), encodedMessage, dueTimeMs) };
}
