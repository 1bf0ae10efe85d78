/**
 * The lock table, which decides whether a request runs or waits. It locks documents (existing or missing) and query
 * ranges. Owners hold their locks until they end, which makes their work serializable (strict two-phase locking).
 *
 * Readers share a lock. A write is the last request of its owner, and waits until no other owner has a lock on the data
 * it changes (https://firebase.google.com/docs/firestore/transaction-data-contention). A request acquires all its locks
 * at once, or waits without acquiring any. It waits for lock holders and for earlier conflicting requests, except
 * requests that are waiting for its own owner.
 *
 * A deadlock is detected as soon as it forms, for example when two readers of a document both write it. The youngest
 * owner in the cycle is aborted immediately.
 */
import { status } from '@grpc/grpc-js';
import type { Cancel, Clock } from '../../time/clock.ts';
import { StatusError } from '../../edge/status.ts';
import { documentQueues } from './lock-queues.ts';
import { rangeLocks } from './lock-ranges.ts';
import {
  type LockAttempt,
  isBlocked,
  type LockRules,
  type LockOwner,
  type LockRequest,
  type WaitingRequest,
} from './lock-types.ts';
import { breakCycle } from './wait-graph.ts';

export type Locks<R, C> = Readonly<{
  /**
   * Creates a lock owner. Pass `retry` for a retried transaction. Its read locks are then exclusive, except that it
   * shares them with its previous attempt, `retry.predecessor`, if that is set.
   */
  owner(
    age: number,
    onAbort: LockOwner['onAbort'],
    retry?: Readonly<{ predecessor: LockOwner | undefined }>,
  ): LockOwner;
  /**
   * Waits for the locks, then resolves with the result of `attempt.run`. Rejects with an error from `attempt.plan`,
   * with the error passed to `release`, or with ABORTED. ABORTED means that the owner was ended to resolve a deadlock
   * or because it waited for LOCK_WAIT_MS.
   */
  request<T>(owner: LockOwner, attempt: LockAttempt<R, C, T>, signal?: AbortSignal): Promise<T>;
  /** Ends an owner, releases its locks and rejects its waiting requests with the error. Safe to call twice. */
  release(owner: LockOwner, error?: Error): void;
  /** Rejects all waiting requests with the error. Held locks are not released. */
  rejectWaiting(error: Error): void;
  held(): number;
  waiting(): number;
}>;

/**
 * The maximum time that a request waits for a lock. It then fails with a contention error, as in the real service. The
 * client's own timeouts are 60 s or more.
 */
export const LOCK_WAIT_MS = 30_000;

export function lockTable<R, C>(clock: Clock, rules: LockRules<R, C>): Locks<R, C> {
  const waitingRequests = new Set<WaitingRequest<R, C>>();
  const queues = documentQueues();
  const rangeLockTable = rangeLocks(rules, waitingRequests);
  /**
   * `changedOwners` holds the owners whose locks or waiting requests changed since the last retry pass. `endedOwners`
   * holds the owners that have ended.
   */
  const changedOwners = new Set<LockOwner>();
  const endedOwners = new Set<LockOwner>();
  let lastRequestNumber = 0;
  let isRetrying = false;

  /** Tries to grant the request now. Returns true if the request was resolved or rejected. */
  function attempt(request: WaitingRequest<R, C>): boolean {
    request.holders = new Set();
    request.ahead = new Set();
    try {
      rangeLockTable.block(request);
      // Running the query to find its documents is expensive, so it is skipped while a queued write blocks the query's
      // range.
      const lockTargets = isBlocked(request) ? undefined : request.attempt.look();
      queues.move(request, lockTargets?.documents ?? []);
      queues.block(request);
      if (lockTargets === undefined || isBlocked(request)) return false;
      if (request.attempt.plan !== undefined) {
        request.changes = request.attempt.plan();
        rangeLockTable.blockChanges(request);
        if (isBlocked(request)) return false;
      }
      grantLocks(request, lockTargets.range);
    } catch (error) {
      settleRequest(request, () => request.reject(error));
    }
    return true;
  }

  function grantLocks(request: WaitingRequest<R, C>, range: R | undefined): void {
    const { owner } = request;
    if (request.attempt.isLast !== true) {
      owner.hasHeld = true;
      queues.hold(owner, request.documents);
      if (range !== undefined) rangeLockTable.hold(owner, range);
      if (owner.requests.size > 0) changedOwners.add(owner);
    }
    const value = request.attempt.run();
    settleRequest(request, () => request.resolve(value));
    if (request.attempt.isLast === true) releaseOwner(owner);
  }

  function settleRequest(request: WaitingRequest<R, C>, respond: () => void): void {
    if (request.settled) return;
    request.settled = true;
    request.forget();
    queues.move(request, []);
    if (waitingRequests.delete(request)) changedOwners.add(request.owner);
    request.owner.requests.delete(request);
    respond();
  }

  function releaseOwner(owner: LockOwner, error: Error = abortedError('the transaction has ended')): void {
    for (const request of waitingRequests) {
      if (request.owner === owner) settleRequest(request, () => request.reject(error));
    }
    queues.free(owner);
    rangeLockTable.free(owner);
    endedOwners.add(owner);
    retryAffectedRequests();
  }

  /**
   * Retries, in arrival order, the waiting requests that may have been unblocked by an owner in `changedOwners` or
   * `endedOwners`. It repeats until both sets are empty.
   */
  function retryAffectedRequests(): void {
    if (isRetrying) return;
    isRetrying = true;
    try {
      while (changedOwners.size + endedOwners.size > 0) {
        const [changedSet, endedSet] = [new Set(changedOwners), new Set(endedOwners)];
        changedOwners.clear();
        endedOwners.clear();
        // `waitingRequests` is in arrival order. Requests that are still blocked are skipped, because checking them is
        // expensive.
        for (const request of [...waitingRequests].filter((each) => needsRetry(each, changedSet, endedSet))) {
          if (!request.settled && !attempt(request)) resolveDeadlock(request);
        }
      }
    } finally {
      isRetrying = false;
    }
  }

  function resolveDeadlock(request: WaitingRequest<R, C>): void {
    breakCycle(request, {
      retry(blockedRequest) {
        const otherRequest = [...waitingRequests].find((each) => each === blockedRequest);
        if (otherRequest !== undefined && !attempt(otherRequest)) changedOwners.add(otherRequest.owner);
      },
      abort: (owner) => abortOwner(owner, 'the transaction was chosen to end a deadlock'),
    });
  }

  function abortOwner(owner: LockOwner, reason: string): void {
    const error = abortedError(`Too much contention on these documents. Please try again: ${reason}`);
    owner.onAbort(error);
    releaseOwner(owner, error);
  }

  /** Fails the waiting request if it times out or the client cancels the call. */
  function startWaitTimeout(request: WaitingRequest<R, C>, signal: AbortSignal | undefined): Cancel {
    const cancelWait = (): void => {
      settleRequest(request, () => request.reject(cancelledError()));
      retryAffectedRequests();
    };
    const cancelTimer = clock.after(LOCK_WAIT_MS, () =>
      abortOwner(request.owner, `a lock was not free for ${LOCK_WAIT_MS} ms`),
    );
    signal?.addEventListener('abort', cancelWait);
    return () => {
      cancelTimer();
      signal?.removeEventListener('abort', cancelWait);
    };
  }

  return {
    owner: (age, onAbort, retry) => ({
      age,
      onAbort,
      isExclusive: retry !== undefined,
      predecessor: retry?.predecessor,
      documents: new Set(),
      requests: new Set(),
      hasHeld: false,
    }),
    request<T>(owner: LockOwner, lockAttempt: LockAttempt<R, C, T>, signal?: AbortSignal) {
      if (signal?.aborted === true) return Promise.reject<T>(cancelledError());
      return new Promise<T>((resolve, reject) => {
        const request: WaitingRequest<R, C> = {
          number: ++lastRequestNumber,
          owner,
          isChange: lockAttempt.isLast === true || owner.isExclusive,
          attempt: lockAttempt,
          documents: [],
          changes: [],
          holders: new Set(),
          ahead: new Set(),
          settled: false,
          resolve: (value) => resolve(value as T),
          reject,
          forget: () => undefined,
        };
        if (!attempt(request)) {
          waitingRequests.add(request);
          owner.requests.add(request);
          request.forget = startWaitTimeout(request, signal);
          resolveDeadlock(request);
        }
        retryAffectedRequests();
      });
    },
    release: releaseOwner,
    rejectWaiting(error) {
      for (const request of waitingRequests) settleRequest(request, () => request.reject(error));
    },
    held: () => queues.held(),
    waiting: () => waitingRequests.size,
  };
}

const abortedError = (message: string): Error => new StatusError(status.ABORTED, message);
const cancelledError = (): Error =>
  new StatusError(status.CANCELLED, 'the call was cancelled while it waited for a lock');

/**
 * Returns true if the request may now be able to run or to move in a queue. Also removes ended owners from the
 * request's blockers.
 */
function needsRetry(
  request: LockRequest,
  changedSet: ReadonlySet<LockOwner>,
  endedSet: ReadonlySet<LockOwner>,
): boolean {
  const { owner, holders, ahead } = request;
  let [hasHolderEnded, hasOwnerAheadEnded] = [false, false];
  for (const endedOwner of endedSet) {
    hasHolderEnded = holders.delete(endedOwner) || hasHolderEnded;
    // If an owner that was earlier in the queue has ended, the request must be checked again, because it may now have
    // to wait behind a different owner.
    hasOwnerAheadEnded = ahead.delete(endedOwner) || hasOwnerAheadEnded;
  }
  if (hasOwnerAheadEnded || changedSet.has(owner) || intersects(ahead, changedSet)) return true;
  return hasHolderEnded && !isBlocked(request);
}

function intersects<T>(left: ReadonlySet<T>, right: ReadonlySet<T>): boolean {
  for (const item of left) if (right.has(item)) return true;
  return false;
}
