/** Step 5 of the plan, if a batch starts: records everything that another process needs to take over. Pure. */
import type { BatchChoice } from './choose-batch.ts';
import { addToCommit, type Draft, type PlanInput } from './draft.ts';
import {
  hashesForBatchStart,
  identityFields,
  isInExtension,
  MAX_BATCH_SIZE,
  type StreamFields,
  type StreamState,
} from '../stream/stream-state.ts';

/** Writes the batch's lease, its content hashes, and the time for a visit in case this process crashes. */
export function addBatchStart(input: PlanInput, draft: Draft, choice: BatchChoice): void {
  const { nowMs, owner, policy } = input;
  const { state } = draft;
  // The lease omits an extension, because a takeover by any release runs each of the lease's numbers alone.
  const entries = choice.entries.slice(0, MAX_BATCH_SIZE);
  const extension = { from: state.last + entries.length + 1, to: state.last + choice.entries.length };
  const epoch = entries.find(({ delivery }) => delivery?.arrival.epoch !== undefined)?.delivery?.arrival
    .epoch;
  const hashes = entries.map(({ hash }) => hash);
  const identities = entries.flatMap(({ held, delivery }) => (held ?? delivery.arrival).identity ?? []);
  addToCommit(
    draft,
    {
      lease: { owner, lengthMs: policy.leaseMs, to: state.last + entries.length },
      ...(extension.from <= extension.to && { extension }),
      readyAt: nowMs + policy.leaseMs,
      ...(entries.some(({ delivery }) => delivery !== undefined) && {
        run: hashesForBatchStart(state, state.last + 1, hashes),
      }),
      ...(state.epoch === null && epoch !== undefined && { epoch }),
      ...identityFields(state, identities),
      ...(choice.takesOver && takeoverFields(state)),
    },
    nowMs,
  );
}

/** A takeover counts one attempt and marks the crashed batch's numbers as suspects. */
export const takeoverFields = (state: StreamState): StreamFields => ({
  attempts: state.attempts + 1,
  // A checkpoint in an extension can pass the lease's `to`.
  suspectsTo: Math.max(
    state.suspectsTo,
    state.lease?.to ?? 0,
    isInExtension(state, state.last + 1) ? state.last + 1 : 0,
  ),
  ...(state.last < 0 && { zero: 'suspect' }),
});
