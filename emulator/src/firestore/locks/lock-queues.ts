/**
 * Per-document lock queues. They track the owners that hold each document's lock, and the waiting requests in arrival
 * order. Reads share a lock, and a write waits for all readers. A read waits only for earlier writes, so writes do not
 * starve. A waiting request keeps its arrival position even if it later needs different documents, for example because
 * its query result changed.
 */
import type { LockOwner, LockRequest } from './lock-types.ts';
import { createWaitsForCheck } from './wait-graph.ts';
import { firstNotBefore } from '../storage/entries.ts';

export type DocumentQueues = Readonly<{
  /** Moves the request from its current queues to the queues of these documents. */
  move(request: LockRequest, documents: readonly string[]): void;
  /**
   * Records the owners that block this request. Owners with a conflicting lock go into `request.holders`, and owners
   * that are earlier in a queue go into `request.ahead`.
   */
  block(request: LockRequest): void;
  /**
   * Gives the owner a lock on the documents. Waiting requests that conflict with the lock now also wait for this owner.
   */
  hold(owner: LockOwner, documents: readonly string[]): void;
  free(owner: LockOwner): void;
  /** Returns the number of locks held. A document that two owners have locked counts twice. */
  held(): number;
}>;

/** The requests that wait for one document, in arrival order. `changes` is the subset that needs an exclusive lock. */
type RequestQueue = Readonly<{ all: LockRequest[]; changes: LockRequest[] }>;

export function documentQueues(): DocumentQueues {
  const holdersByDocument = new Map<string, Set<LockOwner>>();
  let queues = new Map<string, RequestQueue>();
  let lockCount = 0;

  const leaveQueue = (request: LockRequest, document: string): void => {
    const queue = queues.get(document);
    if (queue === undefined) return;
    removeRequest(queue.all, request);
    if (request.isChange) removeRequest(queue.changes, request);
    if (queue.all.length === 0) queues.delete(document);
  };
  const joinQueue = (request: LockRequest, document: string): void => {
    const queue = queues.get(document) ?? { all: [], changes: [] };
    queues.set(document, queue);
    insertRequest(queue.all, request);
    if (request.isChange) insertRequest(queue.changes, request);
  };

  return {
    move(request, documents) {
      if (documents === request.documents) return;
      const newDocuments = new Set(documents);
      const currentDocuments = new Set(request.documents);
      for (const document of currentDocuments) if (!newDocuments.has(document)) leaveQueue(request, document);
      for (const document of newDocuments) if (!currentDocuments.has(document)) joinQueue(request, document);
      request.documents = documents;
      // Replaces the Map when it is empty. V8 keeps a Map's old internal hash tables linked together, so a long-lived
      // Map would retain every request until a full garbage collection.
      if (queues.size === 0) queues = new Map();
    },
    block(request) {
      const waitsForRequester = createWaitsForCheck(request.owner);
      for (const document of request.documents) {
        for (const holder of holdersByDocument.get(document) ?? []) {
          if (holder === request.owner || holder === request.owner.predecessor) continue;
          if (request.isChange || holder.isExclusive) request.holders.add(holder);
        }
        const queue = queues.get(document);
        const ownerAhead = nearestAhead(
          (request.isChange ? queue?.all : queue?.changes) ?? [],
          request,
          waitsForRequester,
        );
        if (ownerAhead !== undefined) request.ahead.add(ownerAhead);
      }
    },
    hold(owner, documents) {
      for (const document of documents) {
        const documentHolders = holdersByDocument.get(document) ?? new Set();
        holdersByDocument.set(document, documentHolders);
        if (!documentHolders.has(owner)) lockCount += 1;
        documentHolders.add(owner);
        owner.documents.add(document);
        const { all = [], changes = [] } = queues.get(document) ?? {};
        for (const waitingRequest of owner.isExclusive ? all : changes) {
          if (waitingRequest.owner !== owner) waitingRequest.holders.add(owner);
        }
      }
    },
    free(owner) {
      for (const document of owner.documents) {
        const documentHolders = holdersByDocument.get(document);
        if (documentHolders?.delete(owner) === true) lockCount -= 1;
        if (documentHolders?.size === 0) holdersByDocument.delete(document);
      }
      owner.documents.clear();
    },
    held: () => lockCount,
  };
}

/**
 * Returns the owner of the nearest earlier request in the queue. It skips the requester itself and any owner that is
 * waiting for the requester.
 */
function nearestAhead(
  queue: readonly LockRequest[],
  request: LockRequest,
  waitsForRequester: (owner: LockOwner) => boolean,
): LockOwner | undefined {
  for (let i = lowerBound(queue, request.number) - 1; i >= 0; i--) {
    const owner = queue[i]?.owner;
    if (owner !== undefined && owner !== request.owner && !waitsForRequester(owner)) return owner;
  }
  return undefined;
}

/** Returns the index of the first request whose arrival number is at least `arrivalNumber`. */
const lowerBound = (queue: readonly LockRequest[], arrivalNumber: number): number =>
  firstNotBefore(queue, (request) => request.number < arrivalNumber);

function insertRequest(queue: LockRequest[], request: LockRequest): void {
  queue.splice(lowerBound(queue, request.number), 0, request);
}

function removeRequest(queue: LockRequest[], request: LockRequest): void {
  const index = lowerBound(queue, request.number);
  if (queue[index] === request) queue.splice(index, 1);
}
