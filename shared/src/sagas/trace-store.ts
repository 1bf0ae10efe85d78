/**
 * The port for storing choreography traces: the start and end of each business action, and one row per handled message.
 * They are written in the message's transaction, so they describe only committed work.
 */
import { hashOf } from '../core/hash.ts';
import type { Page } from './saga-store.ts';

/** How a choreography ended. */
export type TraceEnd = 'completed' | 'compensated';

/** The stored record of one message that a service handled in a choreography. */
export type TraceRow = Readonly<{
  correlationId: string;
  /** The handler's consumer name. */
  consumer: string;
  /** The identity of the message that was handled. */
  dedupId: string;
  /** The `dedupId` of the message that caused this one. Absent on an action's first message. */
  causationId?: string;
  /** The reason in the handler's `ack`. */
  outcome: string;
  /** The topics that the handler published to. */
  sent: readonly string[];
  /**
   * The commit time by the store's clock, in milliseconds since the epoch. `commit` stands for the time of the commit
   * that stores this row.
   */
  atMs: number | 'commit';
}>;

/** The stored beginning and end of a choreography. */
export type TraceHead = Readonly<{
  correlationId: string;
  /** Absent if the action's first message was not traced in this store. */
  beganAtMs?: number;
  /** Absent if the action has not ended. */
  end?: TraceEnd;
  endedAtMs?: number;
}>;

type Trace = Readonly<{ head: TraceHead | undefined; rows: readonly TraceRow[] }>;

/** Stores choreography traces. `Tx` is the transaction type of the inbox that wraps the handler. */
export type TraceStore<Tx> = Readonly<{
  /** Returns whether the action's start or end is recorded. Call it before the transaction's first write. */
  isKnownIn(transaction: Tx, correlationId: string): Promise<boolean>;
  /** Records the start of a new action. */
  beginIn(transaction: Tx, correlationId: string): void;
  /** Records the action's end, replacing any earlier end. It reads nothing, so it may follow other writes. */
  endIn(transaction: Tx, correlationId: string, end: TraceEnd): void;
  writeIn(transaction: Tx, row: TraceRow): void;
  /** Reads a trace outside a transaction. Rows are ordered by commit time. */
  read(correlationId: string): Promise<Trace>;
  /** Returns the unfinished actions that began at least `minAgeMs` ago, oldest first. */
  open(minAgeMs: number, limit: number, after?: string): Promise<Page<TraceHead>>;
}>;

/** The ID of an action's document, and the prefix of its rows' IDs. */
export const traceDocumentId = (correlationId: string): string => hashOf('saga trace', correlationId);

/** The ID of a row. It is unique per message and consumer. */
export const traceRowId = ({ correlationId, consumer, dedupId }: TraceRow): string =>
  `${traceDocumentId(correlationId)}.${hashOf(consumer, dedupId)}`;

/** Sorts by commit time, and by ID within one millisecond, so that the order is stable. */
export const sortByCommitTime = (rows: readonly TraceRow[]): readonly TraceRow[] =>
  rows.toSorted((left, right) => {
    const [leftMs, rightMs] = [Number(left.atMs), Number(right.atMs)];
    if (leftMs !== rightMs) return leftMs - rightMs;
    return traceRowId(left) < traceRowId(right) ? -1 : 1;
  });

const DAY_MS = 86_400_000;
/** Over twice Pub/Sub's longest retention (31 days), for choreographies that take weeks. */
export const TRACE_RETENTION_MS = 90 * DAY_MS;
