/**
 * Range locks on query results. Owners that read the same range share its lock. A write that would alter the range
 * waits for all of them, which prevents phantom reads. If two owners read a range and both write into it, they deadlock
 * at commit and the younger is aborted.
 */
import type { LockRules, LockOwner, WaitingRequest } from './lock-types.ts';
import { createWaitsForCheck } from './wait-graph.ts';

export type RangeLocks<R, C> = Readonly<{
  /**
   * Makes a range read wait for earlier queued writes into that range. The owners of those writes are added to
   * `request.ahead`.
   */
  block(request: WaitingRequest<R, C>): void;
  /**
   * Makes a write wait for the transactions that have locked a range that it would change. They are added to
   * `request.holders`.
   */
  blockChanges(request: WaitingRequest<R, C>): void;
  /**
   * Gives the owner a shared lock on the range. Waiting requests that would write into the range now also wait for this
   * owner.
   */
  hold(owner: LockOwner, range: R): void;
  free(owner: LockOwner): void;
}>;

export function rangeLocks<R, C>(
  rules: LockRules<R, C>,
  waitingRequests: ReadonlySet<WaitingRequest<R, C>>,
): RangeLocks<R, C> {
  const rangesByOwner = new Map<LockOwner, R[]>();
  const wouldAlter = ({ changes }: WaitingRequest<R, C>, range: R): boolean =>
    changes.some((change) => rules.alters(change, range));

  return {
    block({ owner, attempt, number, ahead }) {
      const { range } = attempt;
      if (range === undefined) return;
      const waitsForRequester = createWaitsForCheck(owner);
      for (const otherRequest of waitingRequests) {
        if (otherRequest.number >= number || otherRequest.owner === owner || !wouldAlter(otherRequest, range))
          continue;
        if (!waitsForRequester(otherRequest.owner)) ahead.add(otherRequest.owner);
      }
    },
    blockChanges(request) {
      const { owner, holders } = request;
      if (request.changes.length === 0) return;
      for (const [holder, ranges] of rangesByOwner) {
        if (holder !== owner && ranges.some((range) => wouldAlter(request, range))) holders.add(holder);
      }
    },
    hold(owner, range) {
      rangesByOwner.set(owner, [...(rangesByOwner.get(owner) ?? []), range]);
      for (const otherRequest of waitingRequests) {
        if (otherRequest.owner !== owner && wouldAlter(otherRequest, range)) otherRequest.holders.add(owner);
      }
    },
    free: (owner) => rangesByOwner.delete(owner),
  };
}
