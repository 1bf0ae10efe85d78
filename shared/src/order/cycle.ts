/**
 * One cycle of a stream's worker: read, plan, look up held messages, encode, commit.
 *
 * The worker's cache belongs to one version of the stream's document, and a commit that is conditional on that version
 * needs no read first. The cache has four states:
 *
 * - `nothing`: the initial state. Also follows `forget`, or held messages that contradict the document.
 * - `current`: follows a read or an applied commit. Plans use only this state.
 * - `doubted`: the document may have changed, because a commit was sent, the cache is old, or other processes share the
 *   stream. If the next read shows the same version, the cached held messages are kept.
 * - `refused`: a commit was rejected. If the next read shows the same version, one of the messages to hold already
 *   exists, so they are looked up.
 *
 * Contention has three levels:
 *
 * - `alone`: no other process is known to commit.
 * - `met`: one commit was rejected, perhaps only because the cache was stale. Each cycle without a batch to settle
 *   reads first.
 * - `queued`: a second commit was rejected. Cycles now run in transactions, which the store queues.
 *
 * A read that shows this process's own last commit resets the level to `alone`. A commit whose reply was lost is
 * recognized by its ID or its lease ID. With `fastHold`, a cycle that only holds messages under contention writes them
 * unconditionally (fast-hold.ts).
 */
import { type Moment, momentOf, sleep } from '../core/clock.ts';
import { codeOf, storeUnavailable } from '../core/errors.ts';
import { retry } from '../core/outcome.ts';
import type { Need, Situation } from './draft.ts';
import { StoredMessages, toFastHold, writeFastHold } from './fast-hold.ts';
import { heldView, type HeldView } from './held-view.ts';
import type { StreamPolicy } from './options.ts';
import { type Complete, contentBytes, isCommit, plan, type Plan } from './plan.ts';
import { type Access, contradiction, findLeftovers, firstState, look, lookFor, PASSED } from './reads.ts';
import { storedForm } from './stored-form.ts';
import { applyPatch, type StreamState } from './stream-state.ts';
import type { StreamChange, StreamRef } from './stream-store.ts';

/** The worker's state. It is fetched for each plan, so that the plan includes every delivery so far. */
export type Inputs = Pick<
  Situation,
  'mailbox' | 'visit' | 'progress' | 'running' | 'isStopping' | 'mayStart'
>;

/** A plan whose commit is applied. */
export type Committed = Readonly<{
  plan: Complete;
  /** The document's version after the commit. It is the fencing token of any lease that the commit wrote. */
  token: string;
  /** When the commit was sent. Its lease counts from this moment. */
  sentAt: Moment;
}>;

export type Cycle = Readonly<{
  /**
   * Rejects with `STORE_UNAVAILABLE` after ten seconds without a store reply, or sooner if `isWanted` returns false.
   * Rejects immediately with `UNREADABLE_STATE` or an error from the `start` counter.
   */
  next(inputs: () => Inputs, isWanted: () => boolean): Promise<Committed>;
  forget(): void;
}>;

type Seen = Readonly<{
  state: StreamState;
  /** Undefined if the document is absent, or after a transaction, which does not return the version. */
  version: string | undefined;
  view: HeldView;
  /** The store's clock minus this process's monotonic one. */
  offsetMs: number;
  /** On both clocks of this process: one of them may stop while the instance is frozen. */
  readAt: Readonly<{ monotonic: number; wall: number }>;
}>;

type Known =
  | Readonly<{ kind: 'nothing' }>
  | Readonly<{ kind: 'current' | 'doubted'; seen: Seen }>
  /** `create`: the numbers that the commit was to hold, under the version of `seen`. */
  | Readonly<{ kind: 'refused'; seen: Seen; create: readonly number[] }>;

type Others = Readonly<{ kind: 'alone' } | { kind: 'met' | 'queued'; ownCommit: string }>;

type Sent = Readonly<{ plan: Complete; sentAt: Moment; isCheckpoint: boolean }>;
type Applied = Readonly<{ kind: 'applied'; committed: Committed }>;
type Encode = Extract<Need, { kind: 'encode' }>;
type Leftovers = Readonly<{ kind: 'leftovers'; leftovers: readonly number[]; seen: Seen }>;
/** `contended`: the stream changes faster than it can be read without a transaction. */
type Decided = Complete | Applied | Leftovers | Readonly<{ kind: 'contended' }>;

/** The total time for one cycle's retries. */
const BUDGET_MS = 10_000;
const PAUSE_MS = 500;
/**
 * The maximum number of remembered commits with unknown outcomes. It far exceeds the number that can still be applied.
 */
const MOST_UNKNOWN = 200;
/** After this many reads that raced with other commits, the cycle continues in a transaction. */
const MAX_RACES = 3;
/** An older cache is read again, because the clock offset may have changed. */
const REMEMBERED_MS = 60_000;

/**
 * After each cycle, `fits` receives the bytes of cached messages and returns whether the cache may keep them. The bytes
 * include held messages and the messages of commits with unknown outcomes.
 */
export function streamCycle(policy: StreamPolicy, ref: StreamRef, fits: (bytes: number) => boolean): Cycle {
  const { store, clock } = policy;
  let known: Known = { kind: 'nothing' };
  let others: Others = { kind: 'alone' };
  /** By ID: commits that may have been applied, or may still be. */
  const unknown = new Map<string, Sent>();
  const stored = new StoredMessages();

  /** Reads, plans, looks up and encodes until the plan is complete. */
  async function decide(access: Access, inputs: () => Inputs): Promise<Decided> {
    let isFresh = false;
    /** The versions at which the held messages differed from the document's count. */
    const contradicted: (string | undefined)[] = [];
    for (;;) {
      const before = known;
      let existing: readonly number[] = [];
      if (before.kind !== 'current' || isOld(before.seen)) {
        const read = await readAgain(access);
        isFresh = true;
        const applied = recognised(read);
        if (applied !== undefined) return applied;
        if (before.kind === 'refused' && before.seen.version === read.version) existing = before.create;
        const doubtful = stored.confirm(read.state);
        const leftovers = doubtful.length > 0 ? await findLeftovers(access, read.state, doubtful) : [];
        if (leftovers.length > 0) return { kind: 'leftovers', leftovers, seen: read };
      }
      const seen = current();
      const step: Plan = existing.length > 0 ? lookFor(existing) : plan(situation(seen, isFresh, inputs()));
      switch (step.kind) {
        case 'read':
          doubt();
          break;
        case 'look': {
          const found = await look(access, seen, step.pages);
          if (found.length > 0) return { kind: 'leftovers', leftovers: found, seen };
          const isFound =
            existing.length === 0 || existing.some((number) => typeof seen.view.at(number) === 'object');
          if (isFound && !seen.view.disagrees()) break;
          // Read at two versions, most likely. At one version, the count includes leftovers or the stream is damaged.
          const repeats = contradicted.filter((version) => version === seen.version).length;
          if (repeats > 1) throw contradiction(ref);
          contradicted.push(seen.version);
          known = { kind: 'nothing' };
          const leftovers = repeats === 1 ? await findLeftovers(access, seen.state, [PASSED]) : [];
          if (leftovers.length > 0) return { kind: 'leftovers', leftovers, seen };
          if (existing.length > 0) known = { kind: 'refused', seen, create: existing };
          if (access === direct && new Set(contradicted).size >= MAX_RACES) return { kind: 'contended' };
          break;
        }
        case 'encode':
          await encode(step);
          access.assertOpen();
          break;
        case 'complete': {
          // A commit, or a transaction, checks the version itself.
          if (isCommit(step) || access !== direct || !stored.addUnconfirmed(step, seen.view)) return step;
          doubt();
        }
      }
    }
  }

  async function readAgain(access: Pick<Access, 'read' | 'assertOpen'>): Promise<Seen> {
    const before = known.kind === 'nothing' ? undefined : known.seen;
    const document = await access.read();
    const { version } = document;
    const state = document.state ?? (await firstState(policy, ref));
    access.assertOpen();
    if (others.kind !== 'alone' && others.ownCommit === state.commit) others = { kind: 'alone' };
    const isSame =
      version !== undefined &&
      (before?.version === version ||
        (before?.version === undefined && before?.state.commit === state.commit));
    const now = { monotonic: clock.monotonic(), wall: clock.now() };
    const seen = {
      state,
      version,
      view: isSame && before !== undefined ? before.view : heldView(state),
      offsetMs: document.nowMs - now.monotonic,
      readAt: now,
    };
    known = { kind: 'current', seen };
    return seen;
  }

  const isOld = ({ readAt }: Seen): boolean =>
    clock.monotonic() - readAt.monotonic > REMEMBERED_MS || clock.now() - readAt.wall > REMEMBERED_MS;

  const mayHoldFast = ({ progress, visit }: Inputs): boolean =>
    policy.fastHold && others.kind !== 'alone' && progress === undefined && visit === undefined;

  function situation({ state, view, offsetMs }: Seen, isFresh: boolean, inputs: Inputs): Situation {
    const monotonic = clock.monotonic();
    const nowMs = monotonic + offsetMs;
    const fast = { confirmed: stored.confirmed, mayHoldFast: mayHoldFast(inputs) };
    return { policy, state, view, ...fast, nowMs, monotonic, isFresh, owner: policy.newId(), ...inputs };
  }

  /** The plan whose commit the document shows, although its reply was lost. */
  function recognised({ state, version }: Seen): Applied | undefined {
    for (const [id, { plan: sent, sentAt }] of unknown) {
      const isShown =
        id === state.commit || (sent.batch !== undefined && sent.batch.owner === state.lease?.owner);
      if (!isShown || version === undefined) continue;
      unknown.clear();
      if (others.kind !== 'alone') others = { ...others, ownCommit: state.commit };
      return { kind: 'applied', committed: { plan: sent, token: version, sentAt } };
    }
    return undefined;
  }

  function changeOf(complete: Complete, isCheckpoint: boolean): StreamChange & Readonly<{ id: string }> {
    const id = policy.newId();
    const [oldest] = unknown.keys();
    if (unknown.size >= MOST_UNKNOWN && oldest !== undefined) unknown.delete(oldest);
    unknown.set(id, { plan: complete, sentAt: momentOf(clock), isCheckpoint });
    const { fields, create, remove } = complete;
    return { id, patch: { ...fields, commit: id }, create, remove: remove.map(({ number }) => number) };
  }

  const direct: Access = {
    read: () => store.read(ref),
    held: (...page) => store.held(ref, ...page),
    assertOpen: () => undefined,
  };

  const commit = ({ version, state }: Seen, change: StreamChange) =>
    store.commit(ref, { version, state }, change);

  /** The count stays valid if somebody has deleted the document and left its held messages. */
  const removalOf = ({ seen, leftovers }: Leftovers): StreamChange => ({
    patch: { commit: policy.newId(), held: Math.max(0, seen.state.held - leftovers.length) },
    remove: leftovers,
  });

  /** One attempt. Undefined: the commit was refused, or it was a fast hold or a removal. The next attempt reads again. */
  async function attempt(inputs: () => Inputs): Promise<Committed | undefined> {
    if (others.kind === 'queued' && !mayHoldFast(inputs())) return attemptInTransaction(inputs);
    const wasRefused = known.kind === 'refused';
    const decided = await decide(direct, inputs);
    if (decided.kind === 'applied') return decided.committed;
    if (decided.kind !== 'complete') {
      known = { kind: 'nothing' };
      const isRemoved =
        decided.kind === 'leftovers' && (await commit(decided.seen, removalOf(decided))) !== undefined;
      return isRemoved ? undefined : attemptInTransaction(inputs);
    }
    const seen = current();
    const sentAt = momentOf(clock);
    if (!isCommit(decided)) return { plan: decided, token: seen.version ?? '', sentAt };
    const nowMs = clock.monotonic() + seen.offsetMs;
    const hold = mayHoldFast(inputs()) && !stored.hasHeld && toFastHold(decided, seen.state, nowMs);
    if (hold) {
      const { mailbox } = inputs();
      doubt();
      stored.addHeld(await writeFastHold(policy, ref, hold), mailbox);
      return undefined;
    }
    if (others.kind === 'queued' && (wasRefused || decided.batch)) return attemptInTransaction(inputs);
    const { id, ...change } = changeOf(decided, inputs().running !== undefined);
    doubt();
    const committed = await commit(seen, change);
    if (committed === undefined) return refused(seen, decided);
    adopt(seen, decided, id, committed);
    unknown.clear();
    return { plan: decided, token: committed, sentAt };
  }

  /**
   * One attempt inside a transaction. The commit's version is unknown, so it is read afterward if a batch needs it. The
   * client may rerun a transaction that the worker has abandoned. `assertOpen` stops that rerun, which could otherwise
   * settle a batch that is still running.
   */
  async function attemptInTransaction(inputs: () => Inputs): Promise<Committed | undefined> {
    const sentAt = momentOf(clock);
    let isOpen = true;
    const assertOpen = (): void => {
      if (!isOpen) throw storeUnavailable('The stream transaction was abandoned.');
    };
    const transacted = store.transact(ref, async (transaction) => {
      assertOpen();
      doubt();
      const decided = await decide({ ...transaction, assertOpen }, inputs);
      assertOpen();
      if (decided.kind === 'leftovers') transaction.commit(decided.seen.state, removalOf(decided));
      if (decided.kind !== 'complete') return { decided };
      const seen = current();
      if (!isCommit(decided)) return { decided, seen };
      const { id, ...change } = changeOf(decided, inputs().running !== undefined);
      transaction.commit(seen.state, change);
      return { decided, seen, id };
    });
    const { applied, result } = await transacted.finally(() => (isOpen = false));
    const { decided, seen, id } = result;
    if (decided.kind === 'applied') return decided.committed;
    if (decided.kind !== 'complete') {
      doubt();
      return undefined;
    }
    if (id === undefined || seen === undefined) return { plan: decided, token: seen?.version ?? '', sentAt };
    if (!applied) return refused(seen, decided);
    adopt(seen, decided, id, undefined);
    if (decided.batch === undefined) {
      unknown.clear();
      return { plan: decided, token: '', sentAt };
    }
    // The read shows our lease and its token, or that another process has already taken over.
    return recognised(await readAgain(direct))?.committed;
  }

  const current = (): Seen => {
    if (known.kind !== 'current') throw new Error('Cannot plan before the stream document is read.');
    return known.seen;
  };

  function doubt(): void {
    if (known.kind === 'current') known = { kind: 'doubted', seen: known.seen };
  }

  function refused(seen: Seen, { create }: Complete): undefined {
    known = { kind: 'refused', seen, create: create.map(({ number }) => number) };
    others = others.kind === 'alone' ? { kind: 'met', ownCommit: '' } : { ...others, kind: 'queued' };
    return undefined;
  }

  function adopt(seen: Seen, { fields, create, remove }: Complete, id: string, version?: string): void {
    const state = applyPatch({ ...seen.state, commit: id }, fields, clock.monotonic() + seen.offsetMs);
    seen.view.changed(
      create,
      remove.map(({ number }) => number),
      state.last,
    );
    known = { kind: version === undefined ? 'doubted' : 'current', seen: { ...seen, state, version } };
    if (others.kind !== 'alone') others = { ...others, ownCommit: id };
  }

  async function encode({ deliveries }: Encode): Promise<void> {
    await Promise.all(
      deliveries.map(async (one) => {
        try {
          one.encoded(await storedForm(policy, ref, one.arrival, one.message, one.context));
        } catch (error) {
          one.encoded('tooLarge');
          one.answer(retry(error));
        }
      }),
    );
  }

  /**
   * Drops the cache if it does not fit. A forgotten commit with an unknown outcome then counts as another process's.
   */
  function bound(): void {
    stored.clear();
    const held = known.kind === 'nothing' ? 0 : known.seen.view.bytes();
    if (fits(held + contentBytes([...unknown.values()].map((sent) => sent.plan)))) return;
    known = { kind: 'nothing' };
    unknown.clear();
    fits(0);
  }

  return {
    async next(inputs, isWanted) {
      const until = clock.monotonic() + BUDGET_MS;
      let failures = 0;
      // While we hold the lease, the document changes only if other processes hold messages.
      if (others.kind !== 'alone' && inputs().progress === undefined) doubt();
      for (const [id, { isCheckpoint }] of unknown) if (isCheckpoint) unknown.delete(id);
      for (;;) {
        try {
          const committed = await attempt(() => stored.restrict(inputs()));
          if (committed === undefined) continue;
          bound();
          return committed;
        } catch (error) {
          const isLate = clock.monotonic() + PAUSE_MS >= until || !isWanted();
          if (codeOf(error) !== 'STORE_UNAVAILABLE' || isLate) {
            bound();
            throw error;
          }
          failures += 1;
          // The first failure is probably a lost reply, so read again without a pause.
          if (failures > 1) await sleep(clock, PAUSE_MS);
        }
      }
    },
    forget: () => void (known = { kind: 'nothing' }),
  };
}
