/**
 * One cycle of a stream's worker, from what is known to a commit that is applied: read, plan, look, encode, commit.
 *
 * What is known of the stream belongs to one version of its document, and a commit under that version needs no read
 * before it. It is in one of four states:
 *
 *   nothing   entered at first, from `forget`, and where what was looked up contradicts the document. A read ends it.
 *   current   entered by a read, and by a commit that was applied. Plans are made of it. A commit that is sent ends it,
 *             and so does its age, a plan that must not rest on memory, and other processes at the stream.
 *   doubted   entered when one of these ends `current`: the commit may have changed the document, or another process.
 *             A read ends it; one that shows the same version keeps what is known of held messages.
 *   refused   entered when a commit was refused. A read ends it. Where that shows the version on which the commit
 *             rested, one of the messages that were to be held exists already, and they are looked up.
 *
 * Other processes at the stream are met in three steps:
 *
 *   alone     nothing else commits, as far as is known.
 *   met       entered by a refusal, which may have been no more than an old memory. What is known is doubted at the
 *             beginning of each cycle that has no batch to settle.
 *   queued    entered by a second refusal. The cycles run in transactions, in which the store lets processes queue up.
 *
 * A read that shows this process's own last commit leads from both of them back to `alone`. A commit whose reply is lost
 * is recognised by its ID, or by the name of the lease that it wrote.
 *
 * With `fastHold`, a cycle that only holds messages in `met` or `queued` writes them unconditionally (fast-hold.ts).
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

/** What the worker knows when a plan is made. It is asked each time, so that a plan has all that has arrived. */
export type Inputs = Pick<
  Situation,
  'mailbox' | 'visit' | 'progress' | 'running' | 'isStopping' | 'mayStart'
>;

/** A plan whose commit is applied. */
export type Committed = Readonly<{
  plan: Complete;
  /** The document's version behind the commit, which is the fencing token of a lease that it wrote. */
  token: string;
  /** When the commit was sent. A lease that it wrote is counted from here. */
  sentAt: Moment;
}>;

export type Cycle = Readonly<{
  /**
   * Rejects with `STORE_UNAVAILABLE` when the store has not answered for ten seconds, or sooner where `isWanted` says
   * that no answer is waited for any more; with `UNREADABLE_STATE`, and what `start` rejects with, at once.
   */
  next(inputs: () => Inputs, isWanted: () => boolean): Promise<Committed>;
  forget(): void;
}>;

type Seen = Readonly<{
  state: StreamState;
  /** Undefined while the document is absent, and of a commit in a transaction, whose version is not known. */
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

/** Of the retries of one cycle together. */
const BUDGET_MS = 10_000;
const PAUSE_MS = 500;
/** Commits whose outcome is not known: by far more than fit into the time of one that can still be applied. */
const MOST_UNKNOWN = 200;
/** After this many reads that raced with other commits, the cycle continues in a transaction. */
const MAX_RACES = 3;
/** What is older is read again: by then the difference between the clocks may be another one. */
const REMEMBERED_MS = 60_000;

/**
 * `fits` gets, after each cycle, how many bytes of messages are remembered (held messages, and those of commits whose
 * outcome is not known), and answers whether they may be.
 */
export function streamCycle(policy: StreamPolicy, ref: StreamRef, fits: (bytes: number) => boolean): Cycle {
  const { store, clock } = policy;
  let known: Known = { kind: 'nothing' };
  let others: Others = { kind: 'alone' };
  /** By ID: commits that may have been applied, or may still be. */
  const unknown = new Map<string, Sent>();
  const stored = new StoredMessages();

  /** Reading, planning, looking and encoding, until the plan is complete. */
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
   * The same in one transaction. The version of its commit is not known, so what rests on it is read afterwards. A
   * client may repeat a transaction whose caller has given it up: by then the worker is elsewhere, and a plan made of
   * what it has now would settle a batch that is still running.
   */
  async function attemptInTransaction(inputs: () => Inputs): Promise<Committed | undefined> {
    const sentAt = momentOf(clock);
    let isOpen = true;
    const assertOpen = (): void => {
      if (!isOpen) throw storeUnavailable('the transaction was abandoned');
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
    // Shows the lease, and its token; or that another process has it already.
    return recognised(await readAgain(direct))?.committed;
  }

  const current = (): Seen => {
    if (known.kind !== 'current') throw new Error('a plan without a document');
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

  /** What is forgotten is read again: a commit that only its ID would have shown counts as another process's. */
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
      // Under the lease the document changes seldom: only by what others hold.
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
          // One reply was lost, most likely: the document says at once what has become of the commit.
          if (failures > 1) await sleep(clock, PAUSE_MS);
        }
      }
    },
    forget: () => void (known = { kind: 'nothing' }),
  };
}
