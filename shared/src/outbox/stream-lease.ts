/**
 * Acquires, renews and releases the lease of an outbox stream with conditional writes.
 *
 * The local lease counts from when the last confirmed write was sent, so it ends before the stored lease does. Google's
 * client resends commits, so a rejection may hide our own applied write. A read then detects and adopts that write.
 */
import { type Clock, type ClockReading, readClocks } from '../core/clock.ts';
import type { Log } from '../core/log.ts';
import type { PayloadStore } from '../payload/payload-store.ts';
import type { Publisher } from '../publish/publisher.ts';
import { type RetryBackoff, availabilityOf, type Availability, INITIAL_STREAM_STATE } from './decide.ts';
import type { RelayStore, StreamState, StreamWrite } from './outbox-store.ts';
import type { StreamRef } from './rows.ts';

export type DrainPorts = RetryBackoff &
  Readonly<{
    store: RelayStore;
    publisher: Publisher;
    payloads: PayloadStore | undefined;
    clock: Clock;
    log: Log;
    leaseMs: number;
    publishTimeoutMs: number;
    /** Rows read, and kept in memory, at a time. */
    pageSize: number;
    newId: () => string;
  }>;

export type HeldLease = {
  owner: string;
  version: string;
  state: StreamState;
  /** When the last confirmed write was sent. */
  since: ClockReading;
  storeOffsetMs: number;
};

export type LeaseUnavailable = Readonly<{ kind: Exclude<Availability, 'free'>; sent: number }>;

/** How many rejected writes are retried. */
const MAX_RETRIES = 3;

/** Acquires the lease. If a rejected write was in fact applied, the stored owner reveals that. */
export async function acquireStreamLease(
  { store, clock, leaseMs, newId }: DrainPorts,
  ref: StreamRef,
): Promise<HeldLease | LeaseUnavailable> {
  const owner = newId();
  const sentAt = readClocks(clock);
  let view = await store.readStream(ref);
  for (let attempt = 0; ; attempt += 1) {
    const { state = INITIAL_STREAM_STATE, version } = view;
    const isOwnLease = state.owner === owner && version !== undefined;
    const availability = isOwnLease ? 'free' : availabilityOf(view);
    if (availability !== 'free') return { kind: availability, sent: state.sent };
    const storeOffsetMs = view.nowMs - sentAt.monotonicMs;
    if (isOwnLease) return { owner, version, state, since: sentAt, storeOffsetMs };
    if (attempt === MAX_RETRIES) return { kind: 'busy', sent: state.sent };
    const leasedState = { ...state, owner };
    const newVersion = await store.writeStream(ref, version, { ...leasedState, leaseMs }, []);
    if (newVersion !== undefined)
      return { owner, version: newVersion, state: leasedState, since: sentAt, storeOffsetMs };
    view = await store.readStream(ref);
  }
}

/** Commits `write` and updates `heldLease`. Returns false if another relay has or may have taken the stream. */
export async function commitUnderLease(
  { store, clock }: DrainPorts,
  ref: StreamRef,
  heldLease: HeldLease,
  write: StreamWrite,
  sentIds: readonly string[],
): Promise<boolean> {
  for (let attempt = 0; attempt < MAX_RETRIES; attempt += 1) {
    const sentAt = readClocks(clock);
    const newVersion = await store.writeStream(ref, heldLease.version, write, sentIds);
    if (newVersion !== undefined) {
      Object.assign(heldLease, { version: newVersion, state: { ...write, untilMs: 0 } });
      if (write.owner !== undefined) heldLease.since = sentAt;
      return true;
    }
    const { state, version } = await store.readStream(ref);
    if (state === undefined || version === undefined) return false;
    if (state.owner !== heldLease.owner) {
      // An earlier request may already have applied the release.
      return write.owner === undefined && state.owner === undefined && state.sent === write.sent;
    }
    if (state.sent === write.sent && sentIds.length > 0 && write.owner !== undefined) {
      // The write was applied but its reply was lost. The local lease keeps its earlier start.
      Object.assign(heldLease, { version, state });
      return true;
    }
    heldLease.version = version;
  }
  return false;
}

/** Parks rows of a blocked or backing-off stream, so that passes find the stream instead of each row. */
export async function parkRows(
  { store }: Pick<DrainPorts, 'store'>,
  ref: StreamRef,
  rows: readonly Readonly<{ id: string; createdMs: number }>[],
): Promise<boolean> {
  const view = await store.readStream(ref);
  const { state, version } = view;
  if (state === undefined || version === undefined) return false;
  const availability = availabilityOf(view);
  if (availability !== 'waiting' && availability !== 'blocked') return false;
  const oldestMs = rows.reduce((earliest, { createdMs }) => Math.min(earliest, createdMs), Infinity);
  const { untilMs: _untilMs, ...rest } = state;
  const write = { ...rest, owner: undefined, leaseMs: 0, parkedMs: state.parkedMs ?? oldestMs };
  const parkedIds = rows.map(({ id }) => id);
  return (await store.writeStream(ref, version, write, [], { parked: parkedIds })) !== undefined;
}

/**
 * Unparks a drained stream. The write uses the version from before the last read, so it fails if another relay has
 * parked a row since then.
 */
export async function unparkStream(
  { store }: Pick<DrainPorts, 'store'>,
  ref: StreamRef,
  { version, state }: Pick<HeldLease, 'version' | 'state'>,
): Promise<boolean> {
  if (state.parkedMs === undefined) return false;
  const { untilMs: _leaseUntilMs, ...rest } = state;
  const write = { ...rest, owner: undefined, leaseMs: 0, parkedMs: undefined };
  return (await store.writeStream(ref, version, write, [], { isOver: true })) !== undefined;
}
