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
import type { Cancel, Clock } from '../clock.ts';
import { StatusError } from '../edge/status.ts';
import { documentQueues } from './lock-queues.ts';
import { rangeLocks } from './lock-ranges.ts';
import {
  type Attempt,
  isBlocked,
  type LockRules,
  type Owner,
  type Request,
  type Waiting,
} from './lock-types.ts';
import { breakCycle } from './wait-graph.ts';

export type Locks<R, C> = Readonly<{
  /**
   * Creates an owner. With `retry`, the owner shares read locks only with its predecessor, if the predecessor is still
   * known.
   */
  owner(age: number, onAbort: Owner['onAbort'], retry?: Readonly<{ predecessor: Owner | undefined }>): Owner;
  /**
   * Resolves with the result of `run`. Rejects with the error from `plan`, with the error passed to `release`, or with
   * ABORTED. ABORTED means that the owner has ended, because it was a deadlock victim or it waited for LOCK_WAIT_MS.
   */
  request<T>(owner: Owner, attempt: Attempt<R, C, T>, signal?: AbortSignal): Promise<T>;
  /** Ends an owner, releases its locks and rejects its waiting requests with the error. Safe to call twice. */
  release(owner: Owner, error?: Error): void;
  /** Rejects all waiting requests with the error. Held locks are not released. */
  refuseWaiting(error: Error): void;
  held(): number;
  waiting(): number;
}>;

/**
 * A longer lock wait fails with a contention error, as in the real service. The client's own timeouts are 60 s or more.
 */
export const LOCK_WAIT_MS = 30_000;

export function lockTable<R, C>(clock: Clock, rules: LockRules<R, C>): Locks<R, C> {
  const waiting = new Set<Waiting<R, C>>();
  const queues = documentQueues();
  const ranges = rangeLocks(rules, waiting);
  /**
   * `changed` holds the owners whose locks or waits changed since their waiters were last tried. `ended` holds the
   * owners that have ended.
   */
  const changed = new Set<Owner>();
  const ended = new Set<Owner>();
  let numbers = 0;
  let isDraining = false;

  /** Tries to grant the request now. Returns true if the request was resolved or rejected. */
  function attempt(request: Waiting<R, C>): boolean {
    request.holders = new Set();
    request.ahead = new Set();
    try {
      ranges.block(request);
      // Looking up a query's documents is expensive, so it only happens when the query's range is available.
      const found = isBlocked(request) ? undefined : request.attempt.look();
      queues.move(request, found?.documents ?? []);
      queues.block(request);
      if (found === undefined || isBlocked(request)) return false;
      if (request.attempt.plan !== undefined) {
        request.changes = request.attempt.plan();
        ranges.blockChanges(request);
        if (isBlocked(request)) return false;
      }
      grant(request, found.range);
    } catch (error) {
      settle(request, () => request.reject(error));
    }
    return true;
  }

  function grant(request: Waiting<R, C>, range: R | undefined): void {
    const { owner } = request;
    if (request.attempt.isLast !== true) {
      owner.hasHeld = true;
      queues.hold(owner, request.documents);
      if (range !== undefined) ranges.hold(owner, range);
      if (owner.requests.size > 0) changed.add(owner);
    }
    const value = request.attempt.run();
    settle(request, () => request.resolve(value));
    if (request.attempt.isLast === true) release(owner);
  }

  function settle(request: Waiting<R, C>, answer: () => void): void {
    if (request.settled) return;
    request.settled = true;
    request.forget();
    queues.move(request, []);
    if (waiting.delete(request)) changed.add(request.owner);
    request.owner.requests.delete(request);
    answer();
  }

  function release(owner: Owner, error: Error = aborted('the transaction has ended')): void {
    for (const request of waiting) {
      if (request.owner === owner) settle(request, () => request.reject(error));
    }
    queues.free(owner);
    ranges.free(owner);
    ended.add(owner);
    drain();
  }

  /** Retries, in arrival order, every request that the changed or ended owners may affect, until nothing changes. */
  function drain(): void {
    if (isDraining) return;
    isDraining = true;
    try {
      while (changed.size + ended.size > 0) {
        const [altered, gone] = [new Set(changed), new Set(ended)];
        changed.clear();
        ended.clear();
        // `waiting` is in arrival order. Requests that are still blocked are skipped, because checking them is
        // expensive.
        for (const request of [...waiting].filter((each) => isConcerned(each, altered, gone))) {
          if (!request.settled && !attempt(request)) resolveDeadlock(request);
        }
      }
    } finally {
      isDraining = false;
    }
  }

  function resolveDeadlock(request: Waiting<R, C>): void {
    breakCycle(request, {
      retry(other) {
        const theirs = [...waiting].find((each) => each === other);
        if (theirs !== undefined && !attempt(theirs)) changed.add(theirs.owner);
      },
      abort: (owner) => abort(owner, 'the transaction was chosen to end a deadlock'),
    });
  }

  function abort(owner: Owner, why: string): void {
    const error = aborted(`Too much contention on these documents. Please try again: ${why}`);
    owner.onAbort(error);
    release(owner, error);
  }

  /** Fails the waiting request if it times out or the client cancels the call. */
  function limitWait(request: Waiting<R, C>, signal: AbortSignal | undefined): Cancel {
    const leave = (): void => {
      settle(request, () => request.reject(cancelled()));
      drain();
    };
    const cancelTimer = clock.after(LOCK_WAIT_MS, () =>
      abort(request.owner, `a lock was not free for ${LOCK_WAIT_MS} ms`),
    );
    signal?.addEventListener('abort', leave);
    return () => {
      cancelTimer();
      signal?.removeEventListener('abort', leave);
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
    request<T>(owner: Owner, wanted: Attempt<R, C, T>, signal?: AbortSignal) {
      if (signal?.aborted === true) return Promise.reject<T>(cancelled());
      return new Promise<T>((resolve, reject) => {
        const request: Waiting<R, C> = {
          number: ++numbers,
          owner,
          isChange: wanted.isLast === true || owner.isExclusive,
          attempt: wanted,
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
          waiting.add(request);
          owner.requests.add(request);
          request.forget = limitWait(request, signal);
          resolveDeadlock(request);
        }
        drain();
      });
    },
    release,
    refuseWaiting(error) {
      for (const request of waiting) settle(request, () => request.reject(error));
    },
    held: () => queues.held(),
    waiting: () => waiting.size,
  };
}

const aborted = (message: string): Error => new StatusError(status.ABORTED, message);
const cancelled = (): Error =>
  new StatusError(status.CANCELLED, 'the call was cancelled while it waited for a lock');

/**
 * Returns true if the request may now be able to run or to move in a queue. Also removes ended owners from the
 * request's blockers.
 */
function isConcerned(request: Request, altered: ReadonlySet<Owner>, gone: ReadonlySet<Owner>): boolean {
  const { owner, holders, ahead } = request;
  let [wasHeldUp, wasBehind] = [false, false];
  for (const each of gone) {
    wasHeldUp = holders.delete(each) || wasHeldUp;
    // If an owner ahead has ended, another owner may now be the nearest ahead in the queue.
    wasBehind = ahead.delete(each) || wasBehind;
  }
  if (wasBehind || altered.has(owner) || intersects(ahead, altered)) return true;
  return wasHeldUp && !isBlocked(request);
}

function intersects<T>(some: ReadonlySet<T>, others: ReadonlySet<T>): boolean {
  for (const one of some) if (others.has(one)) return true;
  return false;
}
