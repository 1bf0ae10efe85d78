/** Between steps 1 and 2 of the plan: moves the stream past the erased numbers that are next. Pure. */
import { isErasedCopy, moveErasedToReceipts } from '../stream/erased-numbers.ts';
import { MAX_BATCH_SIZE, skipToFields, startedMessageHash } from '../stream/stream-state.ts';
import {
  addToCommit,
  type Draft,
  heldAt,
  type PlanInput,
  type PlanPrerequisite,
  requireHeldPage,
} from './draft.ts';

export function passErased(input: PlanInput, draft: Draft): PlanPrerequisite | undefined {
  const { view, mailbox, running, policy, nowMs } = input;
  const { state } = draft;
  // Only the lease's holder moves a leased stream, and only between two batches.
  if (!state.erased?.length || running !== undefined || (state.lease !== null && !draft.isOwner))
    return undefined;
  let { last } = state;
  for (const { number } of state.erased.filter((entry) => entry.number > state.last)) {
    if (number > last + 1) break;
    const held = heldAt(draft, view, number);
    if (held === 'unknown') return requireHeldPage(view, number, policy.pageSize);
    const startedHash = startedMessageHash(state, number);
    const messages = [
      ...(held === 'absent' ? [] : [held]),
      ...(startedHash === undefined ? [] : [{ number, hash: startedHash }]),
      ...mailbox.map(({ arrival }) => arrival).filter((arrival) => arrival.number === number),
    ];
    // Another message has the number, and runs in its place.
    if (!messages.every((message) => isErasedCopy(state, message))) break;
    // A stream that 0.16.0 has written can hold a copy. The limit keeps the commit small.
    if (held !== 'absent' && draft.remove.size >= MAX_BATCH_SIZE) break;
    if (held !== 'absent') draft.remove.set(number, held);
    last = number;
  }
  if (last > state.last) addToCommit(draft, skipToFields(state, last), nowMs);
  const { fields, receiptPages } = moveErasedToReceipts(draft.state, draft.receiptPages);
  addToCommit(draft, fields, nowMs);
  draft.receiptPages = receiptPages;
  return undefined;
}
