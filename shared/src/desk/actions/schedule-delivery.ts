/**
 * Confirms an item of "Deliver now". The plan only makes its schedule due, and a cancellation or a replacement can stop
 * the message until the republisher has published it.
 */
import type { Entry } from '../../schedules/entry.ts';
import type { Ledger } from '../../schedules/ledger.ts';
import { readHold } from '../diagnosis/held-schedule.ts';
import { changedResult, DONE, failedResult, type ItemResult, type SentItem } from '../plans/kind.ts';
import type { MoveReceipt } from './schedule-move.ts';

const REPLACED = changedResult('not delivered: it was replaced or moved first');
const CANCELLED = changedResult('not delivered: it was cancelled first');
const OVERDUE = failedResult(
  'not delivered yet. It stays due, and a cancellation can still stop it. Run the health checks for the sweep, the queue and the republisher',
);

const RESULT_BY_STATE: Readonly<Partial<Record<Entry['state'], ItemResult>>> = {
  delivered: DONE,
  cancelled: CANCELLED,
  deadLettered: failedResult('the republisher could not publish it, so it is a dead letter'),
  refused: failedResult('Cloud Tasks rejected its task'),
};

/** Returns undefined while the message waits or is being published. */
function resultOf(entry: Entry | undefined, { generation, dueMs }: MoveReceipt): ItemResult | undefined {
  if (entry === undefined) return { status: 'unknown', note: 'its schedule no longer exists' };
  // A recurring schedule that is set again keeps its occurrence, under another generation.
  if (entry.generation === generation || entry.dueTimeMs === dueMs) return RESULT_BY_STATE[entry.state];
  if ((entry.lastDueMs ?? 0) >= dueMs) return DONE;
  return entry.state === 'cancelled' ? CANCELLED : REPLACED;
}

export async function confirmDelivery(
  ledger: Ledger,
  { receipt, isOverdue }: SentItem<MoveReceipt>,
): Promise<ItemResult | undefined> {
  const { entry } = await ledger.read(receipt.id);
  const result = resultOf(entry, receipt);
  if (result !== undefined || !isOverdue) return result;
  // The notice of a change can arrive after the plan has moved the schedule.
  const hold = await readHold(ledger, entry);
  return hold === undefined ? OVERDUE : changedResult(`not delivered: ${hold.reason}`);
}
