/**
 * The claim protocol for stores that take, renew, finish or free a row in one conditional statement.
 *
 * A statement may be repeated or arrive late. Each is conditional on its owner, so it never changes another
 * delivery's row or a completed row. At worst it creates an unused claim, which expires after one lease.
 */
import type { TimeBudget } from '../async/time-limit.ts';
import type { Clock } from '../core/clock.ts';
import { storeUnavailable, TransientError } from '../core/errors.ts';
import { createClaimTimeBudget } from './claim-budget.ts';
import type { ClaimAnswer, ClaimLists, ClaimRequest, ClaimStore, HeldClaim } from './claim-store.ts';
import { classifyRepeat } from './classify-repeat.ts';

/** Format of the rows. */
export const ROW_VERSION = 1;

/** The row as the statement read it. */
export type ObservedRow = Readonly<{
  version: number;
  /** A released row is kept as `free`, so that its next token is higher. */
  state: 'free' | 'claimed' | 'done';
  owner: string;
  fingerprint: string;
  messageId: string;
  token: string;
  /** The time until the lease or retention expires, on the store's clock. Zero or less means expired. */
  leftMs: number;
}>;

/**
 * `token` is present if the claim succeeded. Otherwise nothing changed, and `seen` has the row that prevented the
 * claim. If `seen` is absent or shows an available row, a concurrent statement won.
 */
export type TakeResult = Readonly<{ token?: string; seen?: ObservedRow }>;

/**
 * Each method is one statement and one commit. It rejects with STORE_UNAVAILABLE if the outcome is unknown, and with
 * TRANSACTION_CONTENTION if a conflict rolled it back.
 */
export type ClaimRows = Readonly<{
  /** Claims a row that is absent, free or expired. The new token is higher than the row's previous token. */
  take(request: ClaimRequest): Promise<TakeResult>;
  /** Restarts the owner's lease. Returns false if the owner has no unexpired claim. */
  renew(request: ClaimRequest): Promise<boolean>;
  /** Marks the row as done. Returns false if another owner has an unexpired record. A repeated call changes nothing. */
  finish(held: HeldClaim): Promise<boolean>;
  /** Frees the owner's claim. A done row stays. */
  free(request: ClaimRequest): Promise<void>;
}>;

/** Like `ClaimRows`, for several rows. Both statements lock rows in key order, so two lists cannot deadlock. */
export type ListRows = Readonly<{
  /** Like `take` for each request, with the results in the same order. */
  takeAll(requests: readonly ClaimRequest[]): Promise<readonly TakeResult[]>;
  /** Marks all rows as done. Returns false, and changes nothing, if a row is absent, free or has another owner. */
  finishAll(held: readonly HeldClaim[]): Promise<boolean>;
}>;

/** The maximum number of attempts for a statement that keeps conflicting. */
const MAX_ATTEMPTS = 3;

/** Each operation settles within `timeoutMs`. */
export function rowClaims(rows: ClaimRows, clock: Clock, timeoutMs: number): ClaimStore {
  const budgetFor = (operation: string): TimeBudget => createClaimTimeBudget(clock, timeoutMs, operation);
  return {
    claim: (request) => acquireClaim(rows, request, budgetFor('the claim')),
    async renew(held, nonce) {
      const { request } = held;
      const isRenewed = await retryOnContention('renew', budgetFor('the renewal of a claim'), () =>
        rows.renew(request),
      );
      return isRenewed ? { kind: 'renewed', held, nonce } : { kind: 'lost' };
    },
    async complete(held) {
      const isCompleted = await retryOnContention('complete', budgetFor('the completion of a claim'), () =>
        rows.finish(held),
      );
      return isCompleted ? 'completed' : 'stolen';
    },
    release: ({ request }) =>
      retryOnContention('release', budgetFor('the release of a claim'), () => rows.free(request)),
  };
}

/** Each operation settles within `timeoutMs`. */
export function rowLists(rows: ClaimRows & ListRows, clock: Clock, timeoutMs: number): ClaimLists {
  return {
    async claim(requests) {
      const budget = createClaimTimeBudget(clock, timeoutMs, 'a list of claims');
      const results = await retryOnContention('claim', budget, () => rows.takeAll(requests));
      return Promise.all(
        requests.map(
          async (request, index) =>
            answerOf(results[index] ?? {}, request) ?? acquireClaim(rows, request, budget),
        ),
      );
    },
    async complete(held) {
      if (held.length === 0) return 'completed';
      const budget = createClaimTimeBudget(clock, timeoutMs, 'the completion of a list of claims');
      return (await retryOnContention('complete', budget, () => rows.finishAll(held)))
        ? 'completed'
        : 'stolen';
    },
  };
}

async function acquireClaim(
  rows: ClaimRows,
  request: ClaimRequest,
  budget: TimeBudget,
): Promise<ClaimAnswer> {
  for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt += 1) {
    const answer = answerOf(await retryOnContention('claim', budget, () => rows.take(request)), request);
    if (answer !== undefined) return answer;
  }
  return { kind: 'inProgress', remainingMs: 0 };
}

/** Returns undefined if a concurrent statement won, so that the row must be read again. */
function answerOf({ token, seen }: TakeResult, request: ClaimRequest): ClaimAnswer | undefined {
  if (token === undefined) return seen && explainFailedClaim(seen, request);
  const isTakenOver = seen?.state === 'claimed' && seen.owner !== request.owner;
  return { ...toClaimedResult(request, token, false), ...(isTakenOver && { recovered: true }) };
}

/**
 * Explains why the claim failed. Returns undefined if the row looked available, which means that it has changed
 * since.
 */
function explainFailedClaim(observedRow: ObservedRow, request: ClaimRequest): ClaimAnswer | undefined {
  const { version, state, owner, fingerprint, messageId, token, leftMs } = observedRow;
  if (version !== ROW_VERSION)
    return { kind: 'unrecognised', what: `format version ${version}, not ${ROW_VERSION}` };
  if (state === 'free') return undefined;
  if (leftMs <= 0) {
    const isTakeoverForbidden = state === 'claimed' && owner !== request.owner && !request.mayTakeOver;
    return isTakeoverForbidden ? { kind: 'inProgress', remainingMs: 0 } : undefined;
  }
  if (state === 'done') {
    return { kind: classifyRepeat(request.fingerprint, fingerprint), fingerprint, messageId };
  }
  return owner === request.owner
    ? toClaimedResult(request, token, true)
    : { kind: 'inProgress', remainingMs: leftMs };
}

/** The token serves as the revision, because no two claims on a key have the same token. */
const toClaimedResult = (
  request: ClaimRequest,
  token: string,
  adopted: boolean,
): Extract<ClaimAnswer, { kind: 'claimed' }> => ({
  kind: 'claimed',
  held: { request, revision: token },
  fencingToken: token,
  adopted,
});

/** Retries a statement after a conflict, which has changed nothing. */
async function retryOnContention<Answer>(
  operation: string,
  withinBudget: TimeBudget,
  runStatement: () => Promise<Answer>,
): Promise<Answer> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await withinBudget(runStatement);
    } catch (error) {
      const isContention = error instanceof TransientError && error.code === 'TRANSACTION_CONTENTION';
      if (!isContention) throw error;
      if (attempt === MAX_ATTEMPTS)
        throw storeUnavailable(
          `Could not ${operation} the key after ${MAX_ATTEMPTS} write conflicts.`,
          error,
        );
    }
  }
}
