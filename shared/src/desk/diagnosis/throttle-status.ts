/** Describes the line of one throttle key for Look up. */
import { throttleRecordId } from '../../policies/throttle/store.ts';
import type { ReadStores } from '../core/deployment.ts';
import type { DescribedFunction } from '../core/description.ts';
import { isoTime, type Status, timeText } from './status.ts';

/** A throttle without a `key` has one line, which every key finds. */
export async function readThrottleStatus(
  { throttle: store }: ReadStores,
  consumer: string,
  { key: selector, limit, per, burst = 1 }: NonNullable<DescribedFunction['throttle']>,
  key: string,
): Promise<Status> {
  if (store === undefined) throw new Error(`The stores of ${consumer} have no throttle store.`);
  const { record, nowMs } = await store.read(throttleRecordId(consumer, selector === undefined ? '' : key));
  if (record === undefined)
    return { state: 'no record', text: 'No message of this key arrived in the last day.' };
  const { gateMs, lineMs, intervalMs } = record;
  // An estimate, because a crash or a duplicate wastes a slot.
  const backlog = Math.max(0, Math.round((lineMs - Math.max(gateMs, nowMs)) / intervalMs));
  const nextStartMs = Math.max(nowMs, lineMs - (burst - 1) * intervalMs);
  const backlogText =
    ['No message waits', 'About 1 message waits'][backlog] ?? `About ${backlog} messages wait`;
  return {
    state: backlog > 0 ? 'waiting' : 'done',
    text: `${backlogText} under the limit of ${limit} per ${per}. A new message would start at ${timeText(nextStartMs)}.`,
    backlog,
    nextStartAt: isoTime(nextStartMs),
  };
}
