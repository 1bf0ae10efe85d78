/**
 * The wait-for graph of lock owners, and deadlock resolution. An owner waits for the owners that block its requests.
 *
 * If a cycle depends only on a request's position in a queue, that request skips ahead. If a cycle consists of held
 * locks, its youngest owner is aborted. The oldest owner is never aborted, so some work always finishes.
 */
import type { LockOwner, LockRequest } from './lock-types.ts';

export type DeadlockActions = Readonly<{
  /** Tries to grant the request again, which lets it move ahead of queued requests that are waiting for its owner. */
  retry(request: LockRequest): void;
  abort(owner: LockOwner): void;
}>;

/**
 * Returns a predicate that tests whether an owner waits for `to`, directly or transitively. Results are cached across
 * calls, so each owner is visited once. The predicate is valid until the graph changes.
 */
export function createWaitsForCheck(to: LockOwner): (from: LockOwner) => boolean {
  // Fast path for the common case: no owner can wait for an owner that holds no locks and has no other request queued.
  if (!to.hasHeld && to.requests.size <= 1) return () => false;
  const reachesTarget = new Map<LockOwner, boolean>([[to, true]]);
  return (from) => {
    const cachedResult = reachesTarget.get(from);
    if (cachedResult !== undefined) return cachedResult;
    const predecessors = new Map<LockOwner, LockOwner | undefined>([[from, undefined]]);
    let lastOnPath: LockOwner | undefined;
    const queue: LockOwner[] = [from];
    for (
      let nextOwner = queue.pop();
      nextOwner !== undefined && lastOnPath === undefined;
      nextOwner = queue.pop()
    ) {
      for (const { to: blockingOwner } of edgesFrom(nextOwner)) {
        if (reachesTarget.get(blockingOwner) === true) {
          lastOnPath = nextOwner;
          break;
        }
        if (reachesTarget.has(blockingOwner) || predecessors.has(blockingOwner)) continue;
        predecessors.set(blockingOwner, nextOwner);
        queue.push(blockingOwner);
      }
    }
    // Cache the result. If no path was found, no visited owner waits for `to`. Otherwise, every owner on the path does.
    if (lastOnPath === undefined) for (const owner of predecessors.keys()) reachesTarget.set(owner, false);
    for (let owner = lastOnPath; owner !== undefined; owner = predecessors.get(owner))
      reachesTarget.set(owner, true);
    return lastOnPath !== undefined;
  };
}

/** Resolves every deadlock that involves the request's owner. */
export function breakCycle(request: LockRequest, actions: DeadlockActions): void {
  const retriedRequests = new Set<LockRequest>();
  while (!request.settled) {
    const cycle = cycleThrough(request.owner);
    if (cycle === undefined) return;
    const queueOnlyRequest = cycle.find(
      ({ edge, to }) => !edge.holders.has(to) && !retriedRequests.has(edge),
    )?.edge;
    if (queueOnlyRequest !== undefined) {
      retriedRequests.add(queueOnlyRequest);
      actions.retry(queueOnlyRequest);
    } else {
      actions.abort(cycle.map(({ edge }) => edge.owner).reduce((a, b) => (b.age > a.age ? b : a)));
    }
  }
}

type WaitEdge = Readonly<{ edge: LockRequest; to: LockOwner }>;

function cycleThrough(owner: LockOwner): readonly WaitEdge[] | undefined {
  for (const waitEdge of edgesFrom(owner)) {
    const remainingPath = waitEdge.to === owner ? [] : pathBetween(waitEdge.to, owner);
    if (remainingPath !== undefined) return [waitEdge, ...remainingPath];
  }
  return undefined;
}

/** Searches breadth first, so the result is a shortest path. */
function pathBetween(from: LockOwner, to: LockOwner): readonly WaitEdge[] | undefined {
  if (from.requests.size === 0) return undefined;
  const incomingEdges = new Map<LockOwner, WaitEdge>();
  const queue: LockOwner[] = [from];
  for (const node of queue) {
    for (const waitEdge of edgesFrom(node)) {
      if (waitEdge.to === from || incomingEdges.has(waitEdge.to)) continue;
      incomingEdges.set(waitEdge.to, waitEdge);
      if (waitEdge.to === to) return tracePath(incomingEdges, from, to);
      queue.push(waitEdge.to);
    }
  }
  return undefined;
}

function tracePath(
  incomingEdges: ReadonlyMap<LockOwner, WaitEdge>,
  from: LockOwner,
  to: LockOwner,
): readonly WaitEdge[] {
  const path: WaitEdge[] = [];
  for (let node = to; node !== from; ) {
    const waitEdge = incomingEdges.get(node);
    if (waitEdge === undefined) break;
    path.unshift(waitEdge);
    node = waitEdge.edge.owner;
  }
  return path;
}

function* edgesFrom(node: LockOwner): Iterable<WaitEdge> {
  for (const edge of node.requests) {
    for (const to of edge.holders) yield { edge, to };
    for (const to of edge.ahead) if (!edge.holders.has(to)) yield { edge, to };
  }
}
