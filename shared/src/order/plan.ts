/**
 * Plans one cycle of a stream's worker. Pure: it uses no I/O and no clock.
 *
 * 1. Settle: record the results of the last batch (settle.ts).
 * 2. Judge: find the deliveries that are repeats or invalid (judge.ts).
 * 3. Choose: pick the next batch (choose.ts).
 * 4. Hold: store the deliveries that must not wait any longer.
 * 5. Write: take the lease for the batch, or release it.
 *
 * All five steps form one commit. If a step needs a read or an encoding first, the plan returns that need and the
 * worker calls it again.
 */
import { TransientError } from '../core/errors.ts';
import { ack, type Outcome, retry } from '../core/outcome.ts';
import type { Batch, BatchEnd } from './batch.ts';
import { choose, type Choice, hasTime, type Request } from './choose.ts';
import {
  type Answer,
  type Draft,
  firstHeld,
  heldAt,
  isWritten,
  look,
  type Need,
  newDraft,
  type Situation,
  addToCommit,
} from './draft.ts';
import { judgeAll, judgeLater, type Waiting } from './judge.ts';
import type { Delivery } from './mailbox.ts';
import { settle } from './settle.ts';
import {
  gapFields,
  hasLiveLease,
  isDue,
  isSuspect,
  NO_GAP,
  startedRun,
  type StreamFields,
  type StreamState,
  uncountedFailures,
} from './stream-state.ts';
import type { HeldMessage } from './stream-store.ts';

export type Complete = Readonly<{
  kind: 'complete';
  /** If `fields`, `create` and `remove` are all empty, there is no commit. */
  fields: StreamFields;
  create: readonly HeldMessage[];
  remove: readonly HeldMessage[];
  /** Outcomes to return after the commit is applied, or immediately if there is no commit. */
  answers: readonly Answer[];
  /** A final outcome whose delivery stays pending as the batch's host. */
  keep: Answer | undefined;
  /** To be run once the commit is applied. */
  batch: Batch | undefined;
  asks: Request | undefined;
  /** Another stream's message is running alone, and recent deliveries wait for it. */
  waits: boolean;
  /** Nothing is left for the visit to do. */
  endsVisit: boolean;
  /** When a visit should come, on the store's clock. */
  wakeAt: number | undefined;
  /** For logs and metrics. */
  events: Readonly<{
    ended: BatchEnd | undefined;
    takesOver: boolean;
    /** The first number of a gap that this commit opens. */
    missing: number | undefined;
    /** Numbers that this commit counts as done. */
    drained: number;
    /** Another process has the lease of the batch that is running. */
    lost: boolean;
    unknownStale: readonly Delivery[];
  }>;
}>;

export type Plan = Complete | Need;

/**
 * The maximum size of the messages that one commit holds. The next cycle holds the rest. A Firestore request is limited
 * to 10 MiB, REST encodes bytes as base64, and a failed message may add a full document
 * (https://firebase.google.com/docs/firestore/quotas).
 */
const MOST_HELD_BYTES = 6_000_000;
/** A held message's overhead: field names, hash and source. */
const HELD_FIELDS_BYTES = 1_000;

/** How long a delivery waits for a running handler before it is held. */
export const WAIT_MS = 1_000;

export function plan(situation: Situation): Plan {
  const draft = newDraft(situation);
  const unsettled = settle(situation, draft);
  if (unsettled !== undefined) return unsettled;
  const waiting = judgeAll(situation, draft);
  const choice = choose(situation, draft, waiting);
  if (choice.kind !== 'choice') return choice;
  const unheld = hold(situation, draft, waiting, choice);
  if (unheld !== undefined) return unheld;
  if (choice.entries.length > 0) start(situation, draft, choice);
  else {
    const unknown = releaseOrWait(situation, draft, choice);
    if (unknown !== undefined) return unknown;
  }
  judgeLater(situation, draft, waiting);
  return complete(situation, draft, choice);
}

/** Step 4. A message that cannot be held is nacked. */
function hold(situation: Situation, draft: Draft, waiting: Waiting, choice: Choice): Need | undefined {
  const { isStopping } = situation;
  const held = [...waiting.first.values()].filter((one) => mustBeHeld(situation, waiting, choice, one));
  if (isStopping) {
    for (const delivery of [...held, ...waiting.later]) draft.answers.push({ delivery, outcome: STOPPING });
    return undefined;
  }
  const bare = held.filter((one) => one.form() === undefined);
  if (bare.length > 0) return { kind: 'encode', deliveries: bare };
  let bytes = 0;
  for (const delivery of held) {
    const { number } = delivery.arrival;
    const form = delivery.form();
    if (form === undefined || form === 'tooLarge') {
      draft.answers.push({ delivery, outcome: TOO_LARGE });
      continue;
    }
    bytes += form.message.length + HELD_FIELDS_BYTES;
    if (bytes > MOST_HELD_BYTES && draft.create.size > 0) break;
    draft.create.set(number, form);
    draft.answers.push({ delivery, outcome: ack('held') });
    if (draft.state.epoch === null && delivery.arrival.epoch !== undefined) {
      addToCommit(draft, { epoch: delivery.arrival.epoch }, situation.nowMs);
    }
  }
  return undefined;
}

function mustBeHeld(
  situation: Situation,
  waiting: Waiting,
  { entries, asks, waits }: Choice,
  delivery: Delivery,
): boolean {
  const { running, monotonic } = situation;
  const { number } = delivery.arrival;
  if (delivery === asks?.starter) return false;
  const hasWaited = monotonic - delivery.arrivedAt >= WAIT_MS;
  if (entries.length === 0 && running === undefined) return waits !== true || hasWaited;
  if (running !== undefined) return hasWaited && !running.entries.some((one) => one.number === number);
  if (entries.some((one) => one.number === number)) return false;
  // Numbers that directly follow the batch form the next batch, so they are not held.
  let following = (entries.at(-1)?.number ?? 0) + 1;
  while (following < number && waiting.first.has(following)) following += 1;
  return following !== number && (hasWaited || delivery.wasPassedOver());
}

/**
 * Step 5, with a batch: writes its lease, its content hashes, and the time for a visit in case this process crashes.
 */
function start(situation: Situation, draft: Draft, { entries, takesOver }: Choice): void {
  const { nowMs, owner, policy } = situation;
  const { state } = draft;
  const epoch = entries.find(({ delivery }) => delivery?.arrival.epoch !== undefined)?.delivery?.arrival
    .epoch;
  const hashes = entries.map(({ hash }) => hash);
  addToCommit(
    draft,
    {
      lease: { owner, lengthMs: policy.leaseMs, to: state.last + entries.length },
      readyAt: nowMs + policy.leaseMs,
      ...(entries.some(({ delivery }) => delivery !== undefined) && {
        run: startedRun(state, state.last + 1, hashes),
      }),
      ...(state.epoch === null && epoch !== undefined && { epoch }),
      ...(takesOver && takenOver(state)),
    },
    nowMs,
  );
}

/** A takeover counts one attempt and marks the crashed batch's numbers as suspects. */
const takenOver = (state: StreamState): StreamFields => ({
  attempts: state.attempts + 1,
  suspectsTo: Math.max(state.suspectsTo, state.lease?.to ?? 0),
});

/** Step 5, without a batch: the lease is released, and the document shows what the stream waits for. */
function releaseOrWait(situation: Situation, draft: Draft, { takesOver }: Choice): Need | undefined {
  const { nowMs, running, visit, view, policy, state: before } = situation;
  // The batch that is running has the lease, unless another process took it over.
  if (running !== undefined && draft.isOwner) return undefined;
  const isReleased = draft.isOwner || takesOver;
  // The crashed process's message is not stored, so the takeover has nothing to run.
  if (takesOver) addToCommit(draft, { lease: null, ...takenOver(before) }, nowMs);
  else if (draft.isOwner) addToCommit(draft, { lease: null }, nowMs);
  const { state } = draft;
  // A fast hold that lands after the stream was blocked leaves it on the sweep's list.
  const isListed = isDue(state, nowMs) || (state.blocked !== null && state.readyAt !== null);
  const isVisited = visit !== undefined && state.lease === null && isListed;
  if (state.lease !== null || !(isWritten(draft) || isVisited)) return undefined;
  if (state.blocked !== null) {
    addToCommit(draft, { readyAt: null, ...NO_GAP }, nowMs);
    return undefined;
  }
  // This commit only holds messages, and the document already shows the gap or the due time.
  const isAsBefore = before.lease === null && !isReleased && state.last === before.last && !isVisited;
  const hasGap = before.waitingSince !== null && before.gapAt === before.last;
  if (isAsBefore && (before.readyAt !== null || (hasGap && !draft.create.has(state.last + 1))))
    return undefined;
  const next = heldAt(draft, view, state.last + 1);
  if (next === 'unknown') return look(view, state.last + 1, policy.pageSize);
  if (next !== 'absent') {
    if (isWritten(draft)) addToCommit(draft, { readyAt: Math.max(nowMs, state.nextTryAt), ...NO_GAP }, nowMs);
    return undefined;
  }
  const first = firstHeld(draft, view);
  if (first === 'unknown') return look(view, state.last + 1, policy.pageSize);
  addToCommit(
    draft,
    { readyAt: null, ...gapFields(state, first === 'none' ? undefined : first, nowMs) },
    nowMs,
  );
  return undefined;
}

function complete(situation: Situation, draft: Draft, choice: Choice): Plan {
  const { entries, host, takesOver, asks, waits = false } = choice;
  const { state: before, nowMs, visit, isFresh, running, policy } = situation;
  const { state, create, remove, answers } = draft;
  if (create.size !== remove.size) {
    addToCommit(draft, { held: state.held + create.size - remove.size }, nowMs);
  }
  const isStarted = entries.length > 0;
  // A visit stays as a host, or for a suspect, whose permit it carries. Other batches may follow each other without end.
  const needsVisit = isStarted && hasTime(situation, visit) && (host === visit || isSuspect(state));
  const endsVisit = visit !== undefined && running === undefined && !needsVisit;
  // An outcome without a commit must rest on a fresh read, not on the cache.
  if ((endsVisit || answers.length > 0) && !isWritten(draft) && !isFresh) return { kind: 'read' };
  const inBatchTime = running?.host ?? host;
  const opensGap = draft.state.waitingSince !== null && draft.state.gapAt !== before.gapAt;
  const keep = answers.find(({ delivery }) => delivery === inBatchTime);
  return {
    kind: 'complete',
    fields: draft.fields,
    create: [...create.values()],
    remove: [...remove.values()],
    answers: answers.filter((one) => one !== keep),
    keep,
    batch: isStarted
      ? {
          owner: situation.owner,
          entries,
          host,
          attempts: draft.state.attempts,
          uncounted: uncountedFailures(draft.state),
          isExhausted: isSuspect(draft.state) && draft.state.attempts >= policy.maxAttempts,
        }
      : undefined,
    asks,
    waits,
    endsVisit,
    wakeAt:
      isStarted || asks !== undefined || (waits && !isWritten(draft)) ? undefined : wakeAt(situation, draft),
    events: {
      ended: draft.ended,
      takesOver,
      missing: opensGap ? draft.state.last + 1 : undefined,
      drained: draft.drained,
      lost: running !== undefined && !draft.isOwner,
      unknownStale: draft.unknownStale,
    },
  };
}

/** Returns when to wake a stream that is left due, so that it need not wait for the next sweep. */
function wakeAt({ state: before, nowMs, visit }: Situation, { state }: Draft): number | undefined {
  if (state.readyAt === null || state.blocked !== null || hasLiveLease(state, nowMs)) return undefined;
  if (state.readyAt !== before.readyAt) return state.readyAt;
  return visit === undefined && isDue(state, nowMs) ? Math.max(nowMs, state.nextTryAt) : undefined;
}

export const isCommit = ({ fields, create, remove }: Complete): boolean =>
  Object.keys(fields).length > 0 || create.length > 0 || remove.length > 0;

/** The total size of the messages that the plans refer to, each counted once. */
export function contentBytes(plans: readonly Complete[]): number {
  const contents = new Set<Uint8Array>();
  for (const { create, remove, answers, batch } of plans) {
    for (const { message } of [...create, ...remove]) contents.add(message);
    for (const { delivery } of answers) contents.add(delivery.message.data);
    for (const { delivery, held } of batch?.entries ?? [])
      contents.add(held === undefined ? delivery.message.data : held.message);
  }
  return [...contents].reduce((sum, { length }) => sum + length, 0);
}

export const STOPPING: Outcome = retry(
  new TransientError('DELIVERY_STOPPED', 'The process is shutting down.'),
);
const TOO_LARGE: Outcome = retry(
  new TransientError(
    'TOO_LARGE_TO_HOLD',
    'The message cannot run yet and is too large to hold. Configure a payload store for large messages.',
  ),
);
