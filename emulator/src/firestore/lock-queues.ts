/**
 * Per-document lock queues: the owners that hold each document, and the requests that wait for it in arrival order.
 * Reads share a lock, and a write waits for all readers. A read waits only for earlier writes, so writes do not starve.
 * If a waiting request's document set changes, as a query result can, the request keeps its arrival position.
 */
import type { Owner, Request } from './lock-types.ts';
import { reachersOf } from './wait-graph.ts';

export type DocumentQueues = Readonly<{
  /** Moves the request from its current queues to the queues of these documents. */
  move(request: Request, documents: readonly string[]): void;
  /** Adds every owner that blocks the request's documents to the request's `holders` or `ahead`. */
  block(request: Request): void;
  /**
   * Gives the owner a lock on the documents. Waiting requests that conflict with the lock now also wait for this owner.
   */
  hold(owner: Owner, documents: readonly string[]): void;
  free(owner: Owner): void;
  /** Returns the number of locks held, counting each owner of each document. */
  held(): number;
}>;

/** Both lists are in arrival order. `changes` holds the requests in `all` that need an exclusive lock. */
type Queue = Readonly<{ all: Request[]; changes: Request[] }>;

export function documentQueues(): DocumentQueues {
  const holders = new Map<string, Set<Owner>>();
  let queues = new Map<string, Queue>();
  let shares = 0;

  const leave = (request: Request, document: string): void => {
    const queue = queues.get(document);
    if (queue === undefined) return;
    remove(queue.all, request);
    if (request.isChange) remove(queue.changes, request);
    if (queue.all.length === 0) queues.delete(document);
  };
  const join = (request: Request, document: string): void => {
    const queue = queues.get(document) ?? { all: [], changes: [] };
    queues.set(document, queue);
    insert(queue.all, request);
    if (request.isChange) insert(queue.changes, request);
  };

  return {
    move(request, documents) {
      if (documents === request.documents) return;
      const wanted = new Set(documents);
      const current = new Set(request.documents);
      for (const document of current) if (!wanted.has(document)) leave(request, document);
      for (const document of wanted) if (!current.has(document)) join(request, document);
      request.documents = documents;
      // V8 links each outgrown hash table of a Map to the next table, so a long-lived Map retains every request until a
      // full garbage collection.
      if (queues.size === 0) queues = new Map();
    },
    block(request) {
      const waitsForIt = reachersOf(request.owner);
      for (const document of request.documents) {
        for (const holder of holders.get(document) ?? []) {
          if (holder === request.owner || holder === request.owner.predecessor) continue;
          if (request.isChange || holder.isExclusive) request.holders.add(holder);
        }
        const queue = queues.get(document);
        const before = nearestAhead(
          (request.isChange ? queue?.all : queue?.changes) ?? [],
          request,
          waitsForIt,
        );
        if (before !== undefined) request.ahead.add(before);
      }
    },
    hold(owner, documents) {
      for (const document of documents) {
        const sharing = holders.get(document) ?? new Set();
        holders.set(document, sharing);
        if (!sharing.has(owner)) shares += 1;
        sharing.add(owner);
        owner.documents.add(document);
        const { all = [], changes = [] } = queues.get(document) ?? {};
        for (const other of owner.isExclusive ? all : changes) {
          if (other.owner !== owner) other.holders.add(owner);
        }
      }
    },
    free(owner) {
      for (const document of owner.documents) {
        const sharing = holders.get(document);
        if (sharing?.delete(owner) === true) shares -= 1;
        if (sharing?.size === 0) holders.delete(document);
      }
      owner.documents.clear();
    },
    held: () => shares,
  };
}

/** Returns the owner of the nearest earlier request. Skips this request's own owner and any owner that waits for it. */
function nearestAhead(
  queue: readonly Request[],
  request: Request,
  waitsForIt: (owner: Owner) => boolean,
): Owner | undefined {
  for (let i = placeOf(queue, request.number) - 1; i >= 0; i--) {
    const owner = queue[i]?.owner;
    if (owner !== undefined && owner !== request.owner && !waitsForIt(owner)) return owner;
  }
  return undefined;
}

/** Returns the index of the first request whose arrival number is at least `number`. */
function placeOf(queue: readonly Request[], number: number): number {
  let [low, high] = [0, queue.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((queue[middle]?.number ?? Number.POSITIVE_INFINITY) < number) low = middle + 1;
    else high = middle;
  }
  return low;
}

function insert(queue: Request[], request: Request): void {
  queue.splice(placeOf(queue, request.number), 0, request);
}

function remove(queue: Request[], request: Request): void {
  const place = placeOf(queue, request.number);
  if (queue[place] === request) queue.splice(place, 1);
}
