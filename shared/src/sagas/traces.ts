/** Reads choreography traces: the tree of messages in one business action, and the actions that have not ended. */
import { type Duration, toMilliseconds } from '../core/duration.ts';
import { checkOptions, duration, port, required, text, integer } from '../core/options.ts';
import type { TraceEnd, TraceRow, TraceStore } from './trace-store.ts';

/** A handled message, with the messages that it caused. */
export type TraceNode = Readonly<{
  consumer: string;
  dedupId: string;
  outcome: string;
  /** The topics that the handler published to. */
  sent: readonly string[];
  at: Date;
  /** The handled messages that this message caused. */
  caused: readonly TraceNode[];
}>;

/** One choreography, as a tree of its messages. */
export type TraceView = Readonly<{
  correlationId: string;
  beganAt?: Date;
  /** Absent if the action has not ended. */
  end?: TraceEnd;
  endedAt?: Date;
  /**
   * The roots of the tree, usually only the first message. A message is also a root if its cause was handled without a
   * trace.
   */
  messages: readonly TraceNode[];
}>;

/** A choreography that has begun and not ended. */
export type OpenTrace = Readonly<{ correlationId: string; beganAt: Date }>;

/** Which open choreographies to list, and which page. */
export type OpenOptions = Readonly<{
  /** Only actions that began at least this long ago (at least `0ms`). */
  olderThan: Duration;
  /** The page size (default 100, from 1 to 500). */
  pageSize?: number;
  /** The previous page's `nextPageToken`, for the same options (default: the first page). */
  pageToken?: string;
}>;

/** Reads the traces of choreographies. */
export type Traces = Readonly<{
  /** Returns an action's trace, or undefined if none of its messages has been handled. */
  of(correlationId: string): Promise<TraceView | undefined>;
  /** Lists the actions that have not ended, oldest first. */
  open(options: OpenOptions): Promise<Readonly<{ open: readonly OpenTrace[]; nextPageToken?: string }>>;
}>;

const DEFAULT_PAGE_SIZE = 100;
const MAX_PAGE_SIZE = 500;

/**
 * Creates a reader for choreography traces. Throws ConfigError `INVALID_OPTION` for an invalid store. Reads reject with
 * `STORE_UNAVAILABLE` if the store is unreachable.
 *
 * @example
 * const traces = sagaTraces(firestoreTraces(firestore));
 * for (const { correlationId } of (await traces.open({ olderThan: '1h' })).open) console.log(await traces.of(correlationId));
 */
export function sagaTraces(store: Pick<TraceStore<never>, 'read' | 'open'>): Traces {
  port(['read', 'open'], 'a trace store, for example firestoreTraces(firestore)')('store', store);
  return {
    async of(correlationId) {
      text('correlationId', correlationId);
      const { head, rows } = await store.read(correlationId);
      if (head === undefined && rows.length === 0) return undefined;
      const { beganAtMs, end, endedAtMs } = head ?? {};
      return {
        correlationId,
        ...(beganAtMs !== undefined && { beganAt: new Date(beganAtMs) }),
        ...(end !== undefined && { end }),
        ...(endedAtMs !== undefined && { endedAt: new Date(endedAtMs) }),
        messages: treeOf(rows),
      };
    },
    async open(options) {
      checkOptions<OpenOptions>(options, {
        olderThan: required(duration),
        pageSize: integer(1, MAX_PAGE_SIZE),
        pageToken: text,
      });
      const { olderThan, pageSize = DEFAULT_PAGE_SIZE, pageToken } = options;
      const { items, next } = await store.open(toMilliseconds(olderThan, 'olderThan'), pageSize, pageToken);
      const openTraces = items.map(({ correlationId, beganAtMs = 0 }) => ({
        correlationId,
        beganAt: new Date(beganAtMs),
      }));
      return { open: openTraces, ...(next !== undefined && { nextPageToken: next }) };
    },
  };
}

/** Builds the tree by causation. Each row appears once, even if the causes form a cycle. */
function treeOf(rows: readonly TraceRow[]): readonly TraceNode[] {
  const tracedIds = new Set(rows.map(({ dedupId }) => dedupId));
  const visitedRows = new Set<TraceRow>();
  const nodeOf = (row: TraceRow): TraceNode => {
    visitedRows.add(row);
    const causedRows = rows.filter(
      (candidate) => candidate.causationId === row.dedupId && !visitedRows.has(candidate),
    );
    const { consumer, dedupId, outcome, sent, atMs } = row;
    const children = causedRows.filter((candidate) => !visitedRows.has(candidate)).map(nodeOf);
    return { consumer, dedupId, outcome, sent, at: new Date(Number(atMs)), caused: children };
  };
  const rootRows = rows.filter(({ causationId }) => causationId === undefined || !tracedIds.has(causationId));
  const trees = rootRows.map(nodeOf);
  for (const row of rows) if (!visitedRows.has(row)) trees.push(nodeOf(row));
  return trees;
}
