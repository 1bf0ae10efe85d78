/**
 * Call IDs, which make a rerun of a transaction callback write the same rows, and the checks that stop two slots from
 * overwriting each other.
 */
import { ConfigError, PermanentError, optionError } from '../core/errors.ts';
import { byteLength, LIMITS } from '../core/message.ts';

type Slot = Readonly<{ sequenceKey?: string; id?: string }>;

type TrackedCall = Readonly<{
  call: string;
  /** False if a later slot in this transaction would take the same numbers or row IDs. */
  isLatest: () => boolean;
}>;

/** IDs are cached by transaction object, which the client reuses for every run of the callback. */
export function createCallTracker<Tx extends object>(
  newId: () => string,
  neverReruns = false,
): (transaction: Tx, slot: Slot) => TrackedCall {
  const callIdsByTransaction = new WeakMap<Tx, Map<string, string>>();
  const latestSlotsByTransaction = new WeakMap<Tx, Map<string, symbol>>();
  return (transaction, { sequenceKey, id }) => {
    const callIds = callIdsByTransaction.get(transaction) ?? new Map<string, string>();
    callIdsByTransaction.set(transaction, callIds);
    const name = JSON.stringify([sequenceKey, id]);
    const callId = callIds.get(name) ?? id ?? newId();
    if (!neverReruns) callIds.set(name, callId);

    const slots = latestSlotsByTransaction.get(transaction) ?? new Map<string, symbol>();
    latestSlotsByTransaction.set(transaction, slots);
    const slotKey = JSON.stringify(sequenceKey === undefined ? ['id', id] : ['key', sequenceKey]);
    const slotToken = Symbol('slot');
    slots.set(slotKey, slotToken);
    return { call: callId, isLatest: () => slots.get(slotKey) === slotToken };
  };
}

export function assertSlotIsUsable(isAdded: boolean, isLatest: boolean, messageCount: number): void {
  const slotUsedError = (text: string): ConfigError =>
    new ConfigError('SLOT_USED', `${text}. Reserve one slot and pass all its messages to one add() call.`);
  if (isAdded) throw slotUsedError('This slot was already used');
  if (!isLatest) throw slotUsedError('A later reserve() call has replaced this slot');
  if (messageCount === 0) throw optionError('messages', [], 'at least one message');
}

export function checkId(id: string): void {
  const bytes = byteLength(id);
  if (bytes >= 1 && bytes <= LIMITS.attributeValueBytes && id.isWellFormed()) return;
  const text = `The id has ${bytes} bytes. Expected: a well-formed string of 1 to ${LIMITS.attributeValueBytes} bytes.`;
  throw new PermanentError('INVALID_MESSAGE', text);
}
