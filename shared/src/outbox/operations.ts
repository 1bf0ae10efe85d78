/** The operator commands `resume` and `skip` for a blocked outbox stream. Each is one conditional write. */
import { PermanentError, storeUnavailable } from '../core/errors.ts';
import { identifierHash } from '../core/hash.ts';
import { availabilityOf, next } from './decide.ts';
import type { RelayStore, StreamState, StreamWrite } from './outbox-store.ts';
import type { StreamRef } from './rows.ts';

type Change = Readonly<{ state: Partial<StreamWrite>; skipped: readonly string[] }>;

/** How many write conflicts a command tolerates. */
const ROUNDS = 10;

/** Unblocks the stream, which then retries the blocking row. Returns false if it was not blocked. */
export async function resume(store: RelayStore, stream: string | StreamRef): Promise<boolean> {
  const change = async (state: StreamState) =>
    state.blocked === undefined ? undefined : { state: {}, skipped: [] };
  return (await changed(store, stream, change)) !== undefined;
}

/**
 * Skips the blocking row or the missing rows, and returns the last skipped number. If `number` is given and the stream
 * is stuck elsewhere, nothing is skipped. A row that is being retried may still succeed, so it is skipped only by its
 * `number` and only between two attempts.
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

/** Returns the write, or undefined if there was nothing to change. */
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
  throw storeUnavailable(
    `Could not update outbox stream ${shown(ref)} after ${ROUNDS} write conflicts. Try again.`,
  );
}

const notThere = (ref: StreamRef, number: number, at: number | undefined): PermanentError =>
  new PermanentError(
    'STREAM_NOT_BLOCKED',
    `Outbox stream ${shown(ref)} is not blocked at ${number}. ` +
      (at === undefined ? 'It has no row to skip.' : `It is blocked at ${at}.`),
  );

const beingPublished = (ref: StreamRef): PermanentError =>
  new PermanentError(
    'STREAM_NOT_BLOCKED',
    `A relay is publishing outbox stream ${shown(ref)} right now. Try again when that attempt has ended.`,
  );

const shown = ({ key }: StreamRef): string => identifierHash(key);
