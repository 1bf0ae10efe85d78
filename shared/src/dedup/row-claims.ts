/**
 * The claim protocol over rows that one conditional statement takes, renews, finishes or frees: the store decides, on its
 * own clock, and a refusal says what it has seen.
 *
 * A statement whose reply is lost may be sent again, and an earlier one may arrive late: each is conditional on its owner,
 * so it changes no other delivery's row and no completed one. A late one makes at most a claim that no delivery works on,
 * which lapses after one lease.
 */
import type { Budget } from '../async/time-limit.ts';
import type { Clock } from '../core/clock.ts';
import { storeUnavailable, TransientError } from '../core/errors.ts';
import { claimBudget } from './claim-budget.ts';
import type { ClaimAnswer, ClaimRequest, ClaimStore, HeldClaim } from './claim-store.ts';

/** Format of the rows. */
export const ROW_VERSION = 1;

/** What a row held when the statement looked. */
export type SeenRow = Readonly<{
  version: number;
  /** `free`: released. The row stays, so that its next token is greater. */
  state: 'free' | 'claimed' | 'done';
  owner: string;
  fingerprint: string;
  messageId: string;
  token: string;
  /** How long it still counts, on the store's clock; zero or less: no more. */
  leftMs: number;
}>;

/**
 * `token`: the row is the owner's now. Without it nothing was changed, and `seen` says why; with neither, or where `seen`
 * is no reason, another statement came between the look and the write.
 */
export type Taking = Readonly<{ token?: string; seen?: SeenRow }>;

/**
 * Each method is one statement and one commit. It rejects with STORE_UNAVAILABLE when its outcome is not known, and with
 * TRANSACTION_CONTENTION when it changed nothing because others were in the way.
 */
export type ClaimRows = Readonly<{
  /** Takes a row that is absent, free, or counts no more. The token is greater than that of the row before. */
  take(request: ClaimRequest): Promise<Taking>;
  /** Starts the lease of the owner's running claim anew. False: it has none. */
  renew(request: ClaimRequest): Promise<boolean>;
  /**
   * Makes the row done, for the retention, unless another owner's counts. False: another's counts. What is the owner's and
   * done already stays as it is.
   */
  finish(held: HeldClaim): Promise<boolean>;
  /** Frees the owner's claim. A done row stays. */
  free(request: ClaimRequest): Promise<void>;
}>;

/** How often a statement is sent for one operation when others keep coming between. */
const ROUNDS = 3;

/** Each operation settles within `timeoutMs`. */
export function rowClaims(rows: ClaimRows, clock: Clock, timeoutMs: number): ClaimStore {
  const within = (what: string): Budget => claimBudget(clock, timeoutMs, what);
  return {
    claim: (request) => claim(rows, request, within('the claim')),
    async renew(held, nonce) {
      const { request } = held;
      const isRenewed = await sent('renewal', within('the renewal of a claim'), () => rows.renew(request));
      return isRenewed ? { kind: 'renewed', held, nonce } : { kind: 'lost' };
    },
    async complete(held) {
      const isOwn = await sent('completion', within('the completion of a claim'), () => rows.finish(held));
      return isOwn ? 'completed' : 'stolen';
    },
    release: ({ request }) => sent('release', within('the release of a claim'), () => rows.free(request)),
  };
}

async function claim(rows: ClaimRows, request: ClaimRequest, within: Budget): Promise<ClaimAnswer> {
  for (let round = 1; round <= ROUNDS; round += 1) {
    const { token, seen } = await sent('claim', within, () => rows.take(request));
    if (token !== undefined) {
      const isTakenOver = seen?.state === 'claimed' && seen.owner !== request.owner;
      return { ...claimedBy(request, token, false), ...(isTakenOver && { recovered: true }) };
    }
    const answer = seen && judge(seen, request);
    if (answer !== undefined) return answer;
  }
  return { kind: 'inProgress', remainingMs: 0 };
}

/** Why the row was not to be had. Undefined: it should have been, so it has changed since. */
function judge(seen: SeenRow, request: ClaimRequest): ClaimAnswer | undefined {
  const { version, state, owner, fingerprint, messageId, token, leftMs } = seen;
  if (version !== ROW_VERSION)
    return { kind: 'unrecognised', what: `format version ${version}, not ${ROW_VERSION}` };
  if (state === 'free') return undefined;
  if (leftMs <= 0) {
    const isForbidden = state === 'claimed' && owner !== request.owner && !request.mayTakeOver;
    return isForbidden ? { kind: 'inProgress', remainingMs: 0 } : undefined;
  }
  if (state === 'done') {
    const kind = fingerprint === request.fingerprint ? 'duplicate' : 'conflict';
    return { kind, fingerprint, messageId };
  }
  return owner === request.owner
    ? claimedBy(request, token, true)
    : { kind: 'inProgress', remainingMs: leftMs };
}

/** The token stands for the revision: no two claims of a key have the same. */
const claimedBy = (
  request: ClaimRequest,
  token: string,
  adopted: boolean,
): Extract<ClaimAnswer, { kind: 'claimed' }> => ({
  kind: 'claimed',
  held: { request, revision: token },
  fencingToken: token,
  adopted,
});

/** Again where others were in the way: nothing was changed by then. */
async function sent<Answer>(what: string, within: Budget, send: () => Promise<Answer>): Promise<Answer> {
  for (let round = 1; ; round += 1) {
    try {
      return await within(send);
    } catch (error) {
      const isInTheWay = error instanceof TransientError && error.code === 'TRANSACTION_CONTENTION';
      if (!isInTheWay) throw error;
      if (round === ROUNDS)
        throw storeUnavailable(`the ${what} of a key met others ${ROUNDS} times in a row`, error);
    }
  }
}
