/**
 * The knowledge that a stream's worker keeps between cycles: the cached document, the contention level, and the commits
 * with unknown outcomes. It makes no store requests.
 *
 * The cache belongs to one version of the stream's document, and a commit that is conditional on that version needs no
 * read first. The cache has four states:
 *
 * - `empty`: the initial state. Also follows `clear`, or held messages that contradict the document.
 * - `current`: follows a read or an applied commit. Plans use only this state.
 * - `stale`: the document may have changed, because a commit was sent, the cache is old, or other processes share the
 *   stream. If the next read shows the same version, the cached held messages are kept.
 * - `rejected`: a commit was rejected. If the next read shows the same version, one of the messages to hold already
 *   exists, so they are looked up.
 *
 * Contention has three levels:
 *
 * - `none`: no other process is known to commit.
 * - `suspected`: one commit was rejected, perhaps only because the cache was stale. Each cycle without a batch to settle
 *   reads first.
 * - `confirmed`: a second commit was rejected. Cycles now run in transactions, which the store queues.
 *
 * A read that shows this process's own last commit resets the level to `none`, unless it confirms a commit on a busy
 * stream. A commit whose reply was lost is recognized by its ID or its lease ID.
 */
import { type Clock, type ClockReading, readClocks } from '../../core/clock.ts';
import { createHeldMessageCache, type HeldMessageCache } from '../plan/held-message-cache.ts';
import { type CompletePlan, contentBytes } from '../plan/plan.ts';
import { applyPatch, MAX_BATCH_SIZE, type StreamState } from '../stream/stream-state.ts';
import type { HeldMessage, StreamChange, StreamDocument } from '../stream/stream-store.ts';

/** A plan whose commit is applied. */
export type CommittedPlan = Readonly<{
  plan: CompletePlan;
  /** The document's version after the commit. It is the fencing token of any lease that the commit wrote. */
  token: string;
  /** When the commit was sent. Its lease counts from this moment. */
  sentAt: ClockReading;
}>;

export type Snapshot = Readonly<{
  state: StreamState;
  /** Undefined if the document is absent, or after a transaction, which does not return the version. */
  version: string | undefined;
  view: HeldMessageCache;
  /** The store's clock minus this process's monotonic one. */
  offsetMs: number;
  /** The time on both process clocks, because either may stop while the instance is frozen. */
  readAt: Readonly<{ monotonic: number; wall: number }>;
}>;

type CacheEntry =
  | Readonly<{ kind: 'empty' }>
  | Readonly<{ kind: 'current' | 'stale'; snapshot: Snapshot }>
  /** `create` has the numbers that the rejected commit tried to hold. */
  | Readonly<{ kind: 'rejected'; snapshot: Snapshot; create: readonly number[] }>;

type Contention = Readonly<{ level: 'none' } | { level: 'suspected' | 'confirmed'; ownCommit: string }>;

type SentCommit = Readonly<{ plan: CompletePlan; sentAt: ClockReading; isCheckpoint: boolean }>;

/** The limit far exceeds the number of commits that can still be applied. */
const MAX_UNCONFIRMED_COMMITS = 200;
/** An older cache is read again, because the clock offset may have changed. */
const MAX_CACHE_AGE_MS = 60_000;

export class CycleCache {
  readonly #clock: Clock;
  readonly #isStoreSlow: () => boolean;
  #entry: CacheEntry = { kind: 'empty' };
  #contention: Contention = { level: 'none' };
  /** Commits that may have been applied, or may still be, by ID. */
  readonly #unconfirmedCommits = new Map<string, SentCommit>();

  constructor(clock: Clock, isStoreSlow: () => boolean) {
    this.#clock = clock;
    this.#isStoreSlow = isStoreSlow;
  }

  get entry(): CacheEntry {
    return this.#entry;
  }

  get contention(): Contention['level'] {
    return this.#contention.level;
  }

  /** Throws unless the state is `current`. */
  current(): Snapshot {
    if (this.#entry.kind !== 'current') throw new Error('Cannot plan before the stream document is read.');
    return this.#entry.snapshot;
  }

  needsRead(): boolean {
    if (this.#entry.kind !== 'current') return true;
    const { monotonic, wall } = this.#entry.snapshot.readAt;
    return (
      this.#clock.monotonic() - monotonic > MAX_CACHE_AGE_MS || this.#clock.now() - wall > MAX_CACHE_AGE_MS
    );
  }

  clear(): void {
    this.#entry = { kind: 'empty' };
  }

  markStale(): void {
    if (this.#entry.kind === 'current') this.#entry = { kind: 'stale', snapshot: this.#entry.snapshot };
  }

  /** Does not raise the contention level. */
  markRejected(snapshot: Snapshot, numbersToHold: readonly number[]): void {
    this.#entry = { kind: 'rejected', snapshot, create: numbersToHold };
  }

  /** `before` is the entry at the start of the read. Its held messages are kept if the document has not changed. */
  recordRead(before: CacheEntry, { version, nowMs }: StreamDocument, state: StreamState): Snapshot {
    if (
      this.#contention.level !== 'none' &&
      this.#contention.ownCommit === state.commit &&
      !this.#confirmsBusyCommit(state)
    )
      this.#contention = { level: 'none' };
    const previousSnapshot = before.kind === 'empty' ? undefined : before.snapshot;
    const isDocumentUnchanged =
      version !== undefined &&
      (previousSnapshot?.version === version ||
        (previousSnapshot?.version === undefined && previousSnapshot?.state.commit === state.commit));
    const readAt = { monotonic: this.#clock.monotonic(), wall: this.#clock.now() };
    const heldCache =
      isDocumentUnchanged && previousSnapshot !== undefined
        ? previousSnapshot.view
        : createHeldMessageCache(state);
    const snapshot = { state, version, view: heldCache, offsetMs: nowMs - readAt.monotonic, readAt };
    this.#entry = { kind: 'current', snapshot };
    return snapshot;
  }

  recordSent(id: string, plan: CompletePlan, isCheckpoint: boolean): void {
    const [oldestCommitId] = this.#unconfirmedCommits.keys();
    if (this.#unconfirmedCommits.size >= MAX_UNCONFIRMED_COMMITS && oldestCommitId !== undefined)
      this.#unconfirmedCommits.delete(oldestCommitId);
    this.#unconfirmedCommits.set(id, { plan, sentAt: readClocks(this.#clock), isCheckpoint });
  }

  recordRejected(snapshot: Snapshot, { create = [] }: StreamChange): void {
    this.markRejected(snapshot, numbersOf(create));
    this.#contention =
      this.#contention.level === 'none'
        ? { level: 'suspected', ownCommit: '' }
        : { ...this.#contention, level: 'confirmed' };
  }

  /** `version` is undefined after a transaction. */
  recordApplied(
    snapshot: Snapshot,
    { create, remove }: CompletePlan,
    { patch }: StreamChange,
    version?: string,
  ): void {
    const nowMs = this.#clock.monotonic() + snapshot.offsetMs;
    const state = applyPatch(snapshot.state, patch, nowMs);
    snapshot.view.changed(create, numbersOf(remove), state.last);
    this.#entry = {
      kind: version === undefined ? 'stale' : 'current',
      snapshot: { ...snapshot, state, version },
    };
    // The count includes leftovers, and only a cycle that reads the held messages again removes them.
    if (snapshot.view.contradictsCount()) this.clear();
    this.#recordOwnCommit(patch.commit);
  }

  /** Returns the commit that the document shows as applied, although its reply was lost. */
  recoverCommit({ state, version }: Snapshot): CommittedPlan | undefined {
    for (const [id, { plan, sentAt }] of this.#unconfirmedCommits) {
      const wasApplied =
        id === state.commit || (plan.batch !== undefined && plan.batch.owner === state.lease?.owner);
      if (!wasApplied || version === undefined) continue;
      this.#unconfirmedCommits.clear();
      this.#recordOwnCommit(state.commit);
      return { plan, token: version, sentAt };
    }
    return undefined;
  }

  hasUnconfirmedLease(): boolean {
    return [...this.#unconfirmedCommits.values()].some(({ plan }) => plan.batch !== undefined);
  }

  /** If a forgotten commit was applied, it counts as another process's commit. */
  forgetCommits(): void {
    this.#unconfirmedCommits.clear();
  }

  /** Frees the messages of a commit that the store did not send. */
  forgetCommit(id: string): void {
    this.#unconfirmedCommits.delete(id);
  }

  forgetCheckpoints(): void {
    for (const [id, { isCheckpoint }] of this.#unconfirmedCommits)
      if (isCheckpoint) this.#unconfirmedCommits.delete(id);
  }

  /** The size of the cached held messages and of the messages in unconfirmed commits. */
  bytes(): number {
    const heldBytes = this.#entry.kind === 'empty' ? 0 : this.#entry.snapshot.view.bytes();
    return heldBytes + contentBytes([...this.#unconfirmedCommits.values()].map(({ plan }) => plan));
  }

  heldMessages(): readonly HeldMessage[] {
    return this.#entry.kind === 'empty' ? [] : this.#entry.snapshot.view.messages();
  }

  /**
   * The read that confirms a commit follows it too closely to show that the other processes have left. That matters if
   * two more lost writes are expensive: after an extension, or if they could outlast the lease on a slow store. A stream
   * without a backlog rarely loses them, so a transaction would only add a call.
   */
  #confirmsBusyCommit({ commit, held }: StreamState): boolean {
    const plan = this.#unconfirmedCommits.get(commit)?.plan;
    if (plan === undefined) return false;
    return plan.fields.extension !== undefined || (held >= MAX_BATCH_SIZE && this.#isStoreSlow());
  }

  #recordOwnCommit(ownCommit: string): void {
    if (this.#contention.level !== 'none') this.#contention = { ...this.#contention, ownCommit };
  }
}

export const numbersOf = (messages: readonly Readonly<{ number: number }>[]): number[] =>
  messages.map(({ number }) => number);
