/** Reads a consumer's record of a message, and translates the verdict of the consumer's own classifier for an operator. */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { classifyRepeat } from '../../dedup/classify-repeat.ts';
import { claimKey } from '../../dedup/identity.ts';
import { wasErased } from '../../order/erase.ts';
import { startFields } from '../../order/plan/apply-start.ts';
import { classifyArrival, receiptsOfCopy, type Verdict } from '../../order/plan/classify-arrival.ts';
import { DEFAULT_MAX_AHEAD } from '../../order/stream/options.ts';
import { hasReceipt } from '../../order/stream/receipts.ts';
import { applyPatch, isUnstarted, newStreamState } from '../../order/stream/stream-state.ts';
import { classifyChange } from '../../schedules/decide.ts';
import { type Entry, hasOtherFirstId, highestVersion } from '../../schedules/entry.ts';
import type { DescribedFunction } from '../core/description.ts';
import { type Desk, streamRefOf } from '../core/desk.ts';
import type { RecordLocator } from './record-locator.ts';

export type RecordStatus = Readonly<{
  class:
    | 'runs'
    | 'duplicate'
    | 'fails-again'
    | 'dedup-conflict'
    | 'late'
    | 'replaced'
    | 'tied'
    | 'beyond-records'
    | 'unknown';
  note?: string;
  /** Its number is done, and no record shows whether by this message. */
  mayHaveRun?: true;
  /** The message that is recorded under the same `dedupId`. It can be this message. */
  recorded?: Readonly<{ messageId: string | undefined; hasOtherData: boolean }>;
  /** The consumer has the message but has not finished it. */
  isOpen?: boolean;
  /** The error that blocks its stream. */
  blocks?: string | undefined;
}>;

export function readRecordStatus(
  desk: Desk,
  receiver: DescribedFunction,
  locator: RecordLocator,
): Promise<RecordStatus> {
  if (locator.in === 'ledger') return readLedgerStatus(desk, receiver, locator);
  return locator.in === 'stream'
    ? readStreamStatus(desk, receiver, locator)
    : readClaimStatus(desk, receiver, locator);
}

async function readLedgerStatus(
  desk: Desk,
  receiver: DescribedFunction,
  locator: RecordLocator & { in: 'ledger' },
): Promise<RecordStatus> {
  const { id, atMs, isCancel } = locator;
  const { ledger } = desk.storesOf(receiver);
  const { entry, nowMs } = await ledger.read(id);
  if (entry === undefined)
    return { class: nowMs - atMs > ledger.times.endedRetentionMs ? 'beyond-records' : 'runs' };
  // A retry would win a tie by its new message ID. With the entry's own ID, a tie shows as a repeat.
  const verdict = classifyChange(entry, { atMs, id: highestVersion(entry).id }, isCancel);
  const note = `the schedule is ${entry.state}`;
  if (verdict === 'stale') return { class: 'replaced', note };
  if (verdict === 'applies' || entry.state === 'refused' || entry.state === 'deadLettered')
    return { class: 'runs' };
  return belongsToAnotherMessage(entry, locator) ? { class: 'tied', note } : { class: 'duplicate' };
}

/** An ended or recurring entry no longer says which message scheduled it, unless that message was forwarded. */
function belongsToAnotherMessage(
  { state, floor, delayed, version, repeat }: Entry,
  { isCancel, dedupId, firstId }: RecordLocator & { in: 'ledger' },
): boolean {
  if (state === 'cancelled' || floor !== undefined) return !isCancel;
  if (isCancel) return true;
  if (delayed === undefined || repeat !== undefined)
    return firstId !== undefined && hasOtherFirstId(version, firstId);
  return (delayed.message.attributes[ATTRIBUTE.dedupId] ?? dedupId) !== dedupId;
}

const STATUS_BY_VERDICT: Readonly<Record<Exclude<Verdict, 'copy'>, (number: number) => RecordStatus>> = {
  new: () => ({ class: 'runs' }),
  heldCopy: () => ({ class: 'duplicate' }),
  // The stream only assumes that it is a copy, so Desk must not advise discarding it.
  assumedCopy: (number) => ({
    class: 'late',
    mayHaveRun: true,
    note: `number ${number} is done, and ORDER_ON_UNKNOWN_STALE drops this message as a copy`,
    isOpen: false,
  }),
  // The start may have been raised since the number ran.
  belowStart: () => ({ class: 'late', mayHaveRun: true, note: 'its number is below ORDER_START' }),
  otherEpoch: () => ({ class: 'late', note: 'its stream has another epoch' }),
  skipped: (number) => ({ class: 'late', note: `number ${number} was skipped` }),
  mayBeSkipped: (number) => ({
    class: 'late',
    mayHaveRun: true,
    note: `number ${number} was done or skipped`,
  }),
  missedZero: () => ({ class: 'late', note: 'its stream has started without number 0' }),
  tooFarAhead: () => ({ class: 'fails-again', note: 'its number is too far ahead' }),
  conflict: () => ({ class: 'late' }),
  tooOld: (number) => ({
    class: 'late',
    mayHaveRun: true,
    note: `number ${number} is done, perhaps by this very message`,
    isOpen: false,
  }),
};

async function readStreamStatus(
  desk: Desk,
  receiver: DescribedFunction,
  { sequence: { key, number, epoch }, hash, identity, receipt }: RecordLocator & { in: 'stream' },
): Promise<RecordStatus> {
  const { start: declaredStart, onUnknownStale } = receiver.settings.order;
  // Desk cannot read a start that is set in code or by a counter, so it assumes one that admits the number.
  const start = typeof declaredStart === 'number' ? declaredStart : Math.min(declaredStart ? 1 : number, 1);
  if (number === 0 && start !== 0) return { class: 'fails-again', note: 'ORDER_START is not 0' };
  const startsAtLowest = typeof declaredStart !== 'number';
  // Neither a function nor a subscriber can set `maxAhead`.
  const rules = { start, startsAtLowest, onUnknownStale, maxAhead: DEFAULT_MAX_AHEAD, extendsMaxAhead: true };
  const { streams } = desk.storesOf(receiver);
  const ref = streamRefOf(receiver, key);
  const initial = newStreamState(start);
  const { state: stored = initial } = await streams.read(ref);
  const state = applyPatch(stored, startFields(start, stored, initial) ?? {}, 0);
  const arrival = { key, number, hash, identity, epoch };
  const [firstHeld] = number > state.last ? await streams.held(ref, number, 1) : [];
  const verdict = classifyArrival(
    rules,
    state,
    arrival,
    firstHeld?.number === number ? firstHeld : undefined,
  );
  const receipts = receiptsOfCopy(verdict, state, arrival, () => (receipt ? [receipt] : []));
  if (verdict === 'copy' || (await hasReceipt(streams, ref, state, receipts))) {
    const isErased = await wasErased(streams, ref, state, arrival);
    return { class: 'duplicate', ...(isErased && { note: 'an erasure has deleted it' }) };
  }
  const status = STATUS_BY_VERDICT[verdict](number);
  if (verdict === 'heldCopy' && number === state.last + 1)
    return { ...status, isOpen: true, blocks: state.blocked?.code };
  const dependsOnStart = startsAtLowest && isUnstarted(state) && (number === 0 || number > DEFAULT_MAX_AHEAD);
  return verdict === 'new' && dependsOnStart
    ? { ...status, note: "if the consumer's start admits its number" }
    : status;
}

const CLASS_BY_ON_CONFLICT = { ack: 'duplicate', process: 'unknown', deadLetter: 'dedup-conflict' } as const;

async function readClaimStatus(
  desk: Desk,
  receiver: DescribedFunction,
  { dedupId, fingerprint }: RecordLocator & { in: 'claims' },
): Promise<RecordStatus> {
  const { source, settings } = receiver;
  const claimKeys = [claimKey(receiver, 'dedupId', dedupId)];
  // The toolkit generated this dedupId, and the message was claimed under its message ID.
  if (dedupId.startsWith(`${source}/`))
    claimKeys.push(claimKey(receiver, 'messageId', dedupId.slice(source.length + 1)));
  for (const key of claimKeys) {
    const claim = await desk.storesOf(receiver).claim(key);
    if (claim?.state !== 'done' || claim.leftMs <= 0) continue;
    const hasOtherData = classifyRepeat(fingerprint, claim.fingerprint ?? fingerprint) === 'conflict';
    const recorded = { messageId: claim.messageId, hasOtherData };
    if (!hasOtherData) return { class: 'duplicate', recorded };
    const name = CLASS_BY_ON_CONFLICT[settings.dedup.onConflict];
    if (name === 'unknown') return { class: name };
    return {
      class: name,
      recorded,
      ...(name === 'duplicate' && { note: 'its dedupId is recorded with different data' }),
    };
  }
  return { class: 'runs' };
}
