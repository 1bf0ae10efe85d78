/** The read phase of a cycle. It fetches the data that the pure planner (plan.ts) requests, until the plan is complete. */
import { retry } from '../../core/outcome.ts';
import type { CommittedPlan, CycleCache, Snapshot } from './cycle-cache.ts';
import type { PlanPrerequisite, PlanInput } from '../plan/draft.ts';
import type { StoredMessages } from './fast-hold.ts';
import type { StreamPolicy } from '../stream/options.ts';
import { type CompletePlan, isCommit, planCycle, type Plan } from '../plan/plan.ts';
import {
  type StreamReads,
  heldCountMismatchError,
  findLeftovers,
  findLowestLeftovers,
  initialStreamState,
  loadHeldPages,
  requireHeldNumbers,
} from './reads.ts';
import { toStoredForm } from '../stream/stored-form.ts';
import type { StreamRef } from '../stream/stream-store.ts';

/** The worker's state. It is fetched for each plan, so that the plan includes every delivery so far. */
export type WorkerInputs = Pick<
  PlanInput,
  'mailbox' | 'visit' | 'progress' | 'running' | 'isStopping' | 'mayStart' | 'isCongested' | 'extendUntil'
>;

type AlreadyApplied = Readonly<{ kind: 'applied'; committed: CommittedPlan }>;
type EncodeRequest = Extract<PlanPrerequisite, { kind: 'encode' }>;
export type Leftovers = Readonly<{ kind: 'leftovers'; leftovers: readonly number[]; snapshot: Snapshot }>;
/** `contended`: the stream changes faster than it can be read without a transaction. */
type Decision = CompletePlan | AlreadyApplied | Leftovers | Readonly<{ kind: 'contended' }>;

type CyclePlanner = Readonly<{
  /** Reads, plans, looks up and encodes until the plan is complete. */
  decide(streamReads: StreamReads, getInputs: () => WorkerInputs): Promise<Decision>;
  /** Reads the stream's document into the cache. */
  refresh(streamReads: StreamReads): Promise<Snapshot>;
  mayHoldFast(inputs: WorkerInputs): boolean;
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
const MAX_READ_CONFLICTS = 3;

export function cyclePlanner({ policy, ref, cache, stored, direct }: Options): CyclePlanner {
  async function decideCycle(streamReads: StreamReads, getInputs: () => WorkerInputs): Promise<Decision> {
    let isFresh = false;
    /** The versions at which the held messages differed from the document's count. */
    const versionsWithCountMismatch: (string | undefined)[] = [];
    for (;;) {
      const previousEntry = cache.entry;
      let rejectedHoldNumbers: readonly number[] = [];
      if (cache.needsRead()) {
        const freshSnapshot = await refreshSnapshot(streamReads);
        isFresh = true;
        const recoveredPlan = cache.recoverCommit(freshSnapshot);
        if (recoveredPlan !== undefined) return { kind: 'applied', committed: recoveredPlan };
        if (previousEntry.kind === 'rejected' && previousEntry.snapshot.version === freshSnapshot.version)
          rejectedHoldNumbers = previousEntry.create;
        const possibleLeftoverPages = stored.confirm(freshSnapshot.state);
        const leftovers =
          possibleLeftoverPages.length > 0
            ? await findLeftovers(streamReads, freshSnapshot.state, possibleLeftoverPages)
            : [];
        if (leftovers.length > 0) return { kind: 'leftovers', leftovers, snapshot: freshSnapshot };
      }
      const snapshot = cache.current();
      const planStep =
        rejectedHoldNumbers.length > 0
          ? requireHeldNumbers(rejectedHoldNumbers)
          : planWithoutCopies(buildPlanInput(snapshot, isFresh, getInputs()));
      switch (planStep.kind) {
        case 'read':
          cache.markStale();
          break;
        case 'readHeld': {
          const foundLeftovers = await loadHeldPages(streamReads, snapshot, planStep.pages);
          if (foundLeftovers.length > 0) return { kind: 'leftovers', leftovers: foundLeftovers, snapshot };
          const isRejectionExplained =
            rejectedHoldNumbers.length === 0 ||
            rejectedHoldNumbers.some((number) => typeof snapshot.view.at(number) === 'object');
          if (isRejectionExplained && !snapshot.view.contradictsCount()) break;
          // The reads probably span two versions. If not, the count includes leftovers or the stream is damaged.
          const earlierMismatchCount = versionsWithCountMismatch.filter(
            (version) => version === snapshot.version,
          ).length;
          if (earlierMismatchCount > 1) throw heldCountMismatchError(ref);
          versionsWithCountMismatch.push(snapshot.version);
          cache.clear();
          const leftovers =
            earlierMismatchCount === 1 ? await findLowestLeftovers(streamReads, snapshot.state) : [];
          if (leftovers.length > 0) return { kind: 'leftovers', leftovers, snapshot };
          if (rejectedHoldNumbers.length > 0) cache.markRejected(snapshot, rejectedHoldNumbers);
          if (streamReads === direct && new Set(versionsWithCountMismatch).size >= MAX_READ_CONFLICTS)
            return { kind: 'contended' };
          break;
        }
        case 'encode':
          await encodeDeliveries(planStep);
          streamReads.assertOpen();
          break;
        case 'complete': {
          // A commit, or a transaction, checks the version itself.
          if (isCommit(planStep) || streamReads !== direct || !stored.addUnconfirmed(planStep, snapshot.view))
            return planStep;
          cache.markStale();
        }
      }
    }
  }

  /** On a shared stream the version changes between any two attempts, so an unchanged version cannot reveal a copy. */
  function planWithoutCopies(input: PlanInput): Plan {
    const plan = planCycle(input);
    const possibleCopies = plan.kind === 'complete' ? stored.possibleCopies(plan, input.view) : [];
    return possibleCopies.length > 0 ? requireHeldNumbers(possibleCopies) : plan;
  }

  async function refreshSnapshot(streamReads: StreamReads): Promise<Snapshot> {
    const previousEntry = cache.entry;
    const document = await streamReads.read();
    const state = document.state ?? (await initialStreamState(policy, ref));
    streamReads.assertOpen();
    return cache.recordRead(previousEntry, document, state);
  }

  const mayHoldFast = ({ progress, visit }: WorkerInputs): boolean =>
    policy.fastHold && cache.contention !== 'none' && progress === undefined && visit === undefined;

  function buildPlanInput(
    { state, view, offsetMs }: Snapshot,
    isFresh: boolean,
    inputs: WorkerInputs,
  ): PlanInput {
    const monotonic = policy.clock.monotonic();
    const nowMs = monotonic + offsetMs;
    const fastHoldInputs = { confirmed: stored.confirmed, mayHoldFast: mayHoldFast(inputs) };
    return {
      policy,
      state,
      view,
      ...fastHoldInputs,
      nowMs,
      monotonic,
      isFresh,
      owner: policy.newId(),
      ...inputs,
    };
  }

  async function encodeDeliveries({ deliveries }: EncodeRequest): Promise<void> {
    await Promise.all(
      deliveries.map(async (delivery) => {
        try {
          delivery.setStoredForm(
            await toStoredForm(policy, ref, delivery.arrival, delivery.message, delivery.context),
          );
        } catch (error) {
          delivery.setStoredForm('tooLarge');
          delivery.settle(retry(error));
        }
      }),
    );
  }

  return { decide: decideCycle, refresh: refreshSnapshot, mayHoldFast };
}
