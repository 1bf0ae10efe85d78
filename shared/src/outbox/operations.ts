/**
 * What an operator does about a blocked stream. Both are one conditional write; a crash leaves all of it or nothing.
 */
import { PermanentError, storeUnavailable } from '../core/errors.ts';
import { identifierHash } from '../core/hash.ts';
import { availabilityOf, next } from './decide.ts';
import type { RelayStore, StreamState, StreamWrite } from './outbox-store.ts';
import type { StreamRef } from './rows.ts';

type Change = Readonly<{ state: Partial<StreamWrite>; skipped: readonly string[] }>;

/** Changes in between that are followed up. */
const ROUNDS = 10;

/** Whether the stream was blocked: it goes on with the row that blocked it. */
export async function resume(store: RelayStore, stream: string | StreamRef): Promise<boolean> {
  const change = async (state: StreamState) =>
    state.blocked === undefined ? undefined : { state: {}, skipped: [] };
  return (await changed(store, stream, change)) !== undefined;
}

/**
 * Answers the last number that was skipped: the one that blocks the stream, or those whose rows are missing. Where
 * `number` is given and the stream is not blocked at it, nothing is skipped: PermanentError where it is yet to be
 * published. A row that is being retried may still succeed, so it is skipped only by its `number`, between two attempts.
 */
export async function skip(
  store: RelayStore,
  stream: string | StreamRef,
  number?: number,
): Promise<number | undefined> {
  const written = await changed(store, stream, async (state, ref, isBusy) => {
    if (number !== undefined && number <= state.sent) return undefined;
    const [row] = await store.after(ref, state.sent, 1);
    const isMissing = row !== undefined && next(row, state.sent) === 'missing';
    const at = isMissing ? row.place.after : row?.place.number;
    const isRetried = state.blocked === undefined && state.attempts > 0 && row?.problem === undefined;
    if (number !== undefined && isRetried && isBusy) throw beingPublished(ref);
    const isStuck = state.blocked?.number === at || (number !== undefined && isRetried);
    const isBlocked = isMissing || (at !== undefined && isStuck);
    if (number !== undefined && (!isBlocked || at !== number))
      throw notThere(ref, number, isBlocked ? at : undefined);
    if (!isBlocked || at === undefined) return undefined;
    return { state: { sent: at }, skipped: isMissing || row === undefined ? [] : [row.id] };
  });
  return written?.sent;
}

/** What was written; undefined when there was nothing to change. */
async function changed(
  store: RelayStore,
  stream: string | StreamRef,
  change: (state: StreamState, ref: StreamRef, isBusy: boolean) => Promise<Change | undefined>,
): Promise<StreamWrite | undefined> {
  const ref = typeof stream === 'string' ? await store.streamOf(stream) : stream;
  if (ref === undefined) return undefined;
  for (let round = 0; round < ROUNDS; round += 1) {
    const view = await store.readStream(ref);
    const { state, version } = view;
    const wanted = state && (await change(state, ref, availabilityOf(view) === 'busy'));
    if (state === undefined || wanted === undefined) return undefined;
    const { untilMs: _until, ...before } = state;
    const open = { blocked: undefined, attempts: 0, nextTryMs: 0, owner: undefined, leaseMs: 0 };
    const write: StreamWrite = { ...before, ...open, ...wanted.state };
    if ((await store.writeStream(ref, version, write, wanted.skipped, { isSkipped: true })) !== undefined)
      return write;
  }
  throw storeUnavailable(`the stream of ${shown(ref)} changed ${ROUNDS} times in a row`);
}

const notThere = (ref: StreamRef, number: number, at: number | undefined): PermanentError =>
  new PermanentError(
    'STREAM_NOT_BLOCKED',
    `the stream of ${shown(ref)} is not blocked at ${number}; accepted: ` +
      (at === undefined ? 'the number at which it is blocked, and it is not now' : `${at}`),
  );

const beingPublished = (ref: StreamRef): PermanentError =>
  new PermanentError(
    'STREAM_NOT_BLOCKED',
    `a relay is publishing the stream of ${shown(ref)} right now; try again when that attempt has ended`,
  );

const shown = ({ key }: StreamRef): string => identifierHash(key);
