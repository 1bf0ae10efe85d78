/** The read phase of a cycle. It fetches the data that the pure planner (plan.ts) requests, until the plan is complete. */
import { retry } from '../core/outcome.ts';
import type { Committed, CycleCache, Snapshot } from './cycle-cache.ts';
import type { PlanPrerequisite, PlanInput } from './draft.ts';
import type { StoredMessages } from './fast-hold.ts';
import type { StreamPolicy } from './options.ts';
import { type CompletePlan, isCommit, planCycle, type Plan } from './plan.ts';
import {
  type StreamReads,
  heldCountMismatchError,
  findLeftovers,
  initialStreamState,
  loadHeldPages,
  needHeldNumbers,
  LOWEST_NUMBERS_PAGE,
} from './reads.ts';
import { toStoredForm } from './stored-form.ts';
import type { StreamRef } from './stream-store.ts';

/** The worker's state. It is fetched for each plan, so that the plan includes every delivery so far. */
export type Inputs = Pick<
  PlanInput,
  'mailbox' | 'visit' | 'progress' | 'running' | 'isStopping' | 'mayStart'
>;

type Applied = Readonly<{ kind: 'applied'; committed: Committed }>;
type Encode = Extract<PlanPrerequisite, { kind: 'encode' }>;
export type Leftovers = Readonly<{ kind: 'leftovers'; leftovers: readonly number[]; snapshot: Snapshot }>;
/** `contended`: the stream changes faster than it can be read without a transaction. */
type Decision = CompletePlan | Applied | Leftovers | Readonly<{ kind: 'contended' }>;

type CyclePlanner = Readonly<{
  /** Reads, plans, looks up and encodes until the plan is complete. */
  decide(access: StreamReads, inputs: () => Inputs): Promise<Decision>;
  /** Reads the stream's document into the cache. */
  refresh(access: StreamReads): Promise<Snapshot>;
  mayHoldFast(inputs: Inputs): boolean;
}>;

type Options = Readonly<{
  policy: StreamPolicy;
  ref: StreamRef;
  cache: CycleCache;
  stored: StoredMessages;
  /** The access outside a transaction, whose reads can race with other commits. */
  direct: StreamReads;
}>;

/** After this many reads that raced with other commits, the cycle continues in a transaction. */
const MAX_RACES = 3;

export function cyclePlanner({ policy, ref, cache, stored, direct }: Options): CyclePlanner {
  async function decide(access: StreamReads, inputs: () => Inputs): Promise<Decision> {
    let isFresh = false;
    /** The versions at which the held messages differed from the document's count. */
    const contradicted: (string | undefined)[] = [];
    for (;;) {
      const before = cache.entry;
      let existing: readonly number[] = [];
      if (cache.needsRead()) {
        const read = await refresh(access);
        isFresh = true;
        const committed = cache.recoverCommit(read);
        if (committed !== undefined) return { kind: 'applied', committed };
        if (before.kind === 'rejected' && before.snapshot.version === read.version) existing = before.create;
        const doubtful = stored.confirm(read.state);
        const leftovers = doubtful.length > 0 ? await findLeftovers(access, read.state, doubtful) : [];
        if (leftovers.length > 0) return { kind: 'leftovers', leftovers, snapshot: read };
      }
      const snapshot = cache.current();
      const step: Plan =
        existing.length > 0
          ? needHeldNumbers(existing)
          : planCycle(buildSituation(snapshot, isFresh, inputs()));
      switch (step.kind) {
        case 'read':
          cache.markStale();
          break;
        case 'look': {
          const found = await loadHeldPages(access, snapshot, step.pages);
          if (found.length > 0) return { kind: 'leftovers', leftovers: found, snapshot };
          const isFound =
            existing.length === 0 || existing.some((number) => typeof snapshot.view.at(number) === 'object');
          if (isFound && !snapshot.view.contradictsCount()) break;
          // The reads probably span two versions. If not, the count includes leftovers or the stream is damaged.
          const repeats = contradicted.filter((version) => version === snapshot.version).length;
          if (repeats > 1) throw heldCountMismatchError(ref);
          contradicted.push(snapshot.version);
          cache.clear();
          const leftovers =
            repeats === 1 ? await findLeftovers(access, snapshot.state, [LOWEST_NUMBERS_PAGE]) : [];
          if (leftovers.length > 0) return { kind: 'leftovers', leftovers, snapshot };
          if (existing.length > 0) cache.markRejected(snapshot, existing);
          if (access === direct && new Set(contradicted).size >= MAX_RACES) return { kind: 'contended' };
          break;
        }
        case 'encode':
          await encode(step);
          access.assertOpen();
          break;
        case 'complete': {
          // A commit, or a transaction, checks the version itself.
          if (isCommit(step) || access !== direct || !stored.addUnconfirmed(step, snapshot.view)) return step;
          cache.markStale();
        }
      }
    }
  }

  async function refresh(access: StreamReads): Promise<Snapshot> {
    const before = cache.entry;
    const document = await access.read();
    const state = document.state ?? (await initialStreamState(policy, ref));
    access.assertOpen();
    return cache.recordRead(before, document, state);
  }

  const mayHoldFast = ({ progress, visit }: Inputs): boolean =>
    policy.fastHold && cache.contention !== 'none' && progress === undefined && visit === undefined;

  function buildSituation({ state, view, offsetMs }: Snapshot, isFresh: boolean, inputs: Inputs): PlanInput {
    const monotonic = policy.clock.monotonic();
    const nowMs = monotonic + offsetMs;
    const fast = { confirmed: stored.confirmed, mayHoldFast: mayHoldFast(inputs) };
    return { policy, state, view, ...fast, nowMs, monotonic, isFresh, owner: policy.newId(), ...inputs };
  }

  async function encode({ deliveries }: Encode): Promise<void> {
    await Promise.all(
      deliveries.map(async (delivery) => {
        try {
          delivery.encoded(
            await toStoredForm(policy, ref, delivery.arrival, delivery.message, delivery.context),
          );
        } catch (error) {
          delivery.encoded('tooLarge');
          delivery.answer(retry(error));
        }
      }),
    );
  }

  return { decide, refresh, mayHoldFast };
}
