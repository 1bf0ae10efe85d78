/**
 * Changes a stream outside a batch, for example to skip or resume. It reads, decides and commits if the version is
 * unchanged. Otherwise it reads again.
 *
 * A commit with an unknown outcome is recognized by its ID in the document. If a later commit has overwritten that ID,
 * the decision itself finds that its work is done.
 */
import { TransientError } from '../../core/errors.ts';
import { removeInline, withInline } from './inline-holds.ts';
import type { StreamPolicy } from './options.ts';
import type { StreamFields, StreamState } from './stream-state.ts';
import type {
  HeldMessage,
  StreamChange,
  StreamDocument,
  StreamRef,
  StreamTransaction,
} from './stream-store.ts';

/** The input of a decision: the stream's document and the first held message after `last`. */
export type DecisionInput = Readonly<{ state: StreamState; nowMs: number; first: HeldMessage | undefined }>;

export type StreamDecision<Result> = Readonly<{
  result: Result;
  /** If absent, nothing is written. */
  fields?: StreamFields;
  remove?: readonly number[];
}>;

/** After this many rejected or unconfirmed commits, the change uses transactions, which the store queues. */
const MAX_CONDITIONAL_ATTEMPTS = 3;
const MAX_ATTEMPTS = 6;
/** Longer than two store timeouts, but short enough to leave a sweep time for other streams. */
const RETRY_BUDGET_MS = 20_000;

/**
 * `decide` must be pure, because it runs again after each rejected commit. Returns undefined if the stream does not
 * exist. If this rejects with a store error, the outcome is unknown.
 */
export async function updateStreamAtomically<Result>(
  { store, clock, newId }: Pick<StreamPolicy, 'store' | 'clock' | 'newId'>,
  ref: StreamRef,
  decide: (input: DecisionInput) => StreamDecision<Result>,
): Promise<Result | undefined> {
  const resultsByCommitId = new Map<string, Result>();

  type PlannedChange = Readonly<{ result: Result | undefined; change?: StreamChange; state?: StreamState }>;
  const planChange = async (
    { state, nowMs }: StreamDocument,
    readHeld: (from: number, limit: number) => Promise<readonly HeldMessage[]>,
  ): Promise<PlannedChange> => {
    if (state === undefined) return { result: undefined };
    if (resultsByCommitId.has(state.commit)) return { result: resultsByCommitId.get(state.commit) };
    const [first] = withInline(state, await readHeld(state.last + 1, 1), state.last + 1, 1);
    const { result, fields, remove } = decide({ state, nowMs, first });
    if (fields === undefined) return { result };
    const patch = { ...fields, commit: newId() };
    resultsByCommitId.set(patch.commit, result);
    return { result, state, change: removeInline(state, { patch, ...(remove !== undefined && { remove }) }) };
  };

  const tryConditionalCommit = async (): Promise<Readonly<{ done: boolean; result: Result | undefined }>> => {
    const document = await store.read(ref);
    const { result, state, change } = await planChange(document, (from, limit) =>
      store.held(ref, from, limit, 'documents'),
    );
    if (state === undefined || change === undefined) return { done: true, result };
    const version = await store.commit(ref, { version: document.version, state }, change);
    return { done: version !== undefined, result };
  };
  const tryTransaction = async (): Promise<Readonly<{ done: boolean; result: Result | undefined }>> => {
    const work = async ({ read, held, commit }: StreamTransaction): Promise<Result | undefined> => {
      const { result, state, change } = await planChange(await read(), held);
      if (state !== undefined && change !== undefined) commit(state, change);
      return result;
    };
    const { applied, result } = await store.transact(ref, work);
    return { done: applied, result };
  };

  const deadline = clock.monotonic() + RETRY_BUDGET_MS;
  let lastError: unknown = new TransientError(
    'STREAM_BUSY',
    'Another process changed the stream during every attempt. Try again.',
  );
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
    try {
      const { done, result } = await (attempt < MAX_CONDITIONAL_ATTEMPTS
        ? tryConditionalCommit()
        : tryTransaction());
      if (done) return result;
    } catch (error) {
      lastError = error;
      // Retry only if a commit was sent and may have been applied.
      if (resultsByCommitId.size === 0 || clock.monotonic() >= deadline) throw error;
    }
  }
  throw lastError;
}
