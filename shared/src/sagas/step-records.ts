/**
 * The port for storing a participant's step records. A record holds the outcome of one step in one instance, so a
 * repeated command gets the same reply and has no second effect.
 *
 * If the step writes to the same database, its writes, its record and its reply commit together.
 */
import { hashOf } from '../core/hash.ts';

/** Identifies one step of one instance at a participant. */
export type StepRef = Readonly<{
  /** The participant's consumer name. */
  consumer: string;
  saga: string;
  id: string;
  step: string;
}>;

export type StepRecordState =
  /** A call to another service is in progress, or its process died. */
  | 'started'
  | 'done'
  | 'refused'
  /** The undo or withdrawal arrived before the step took effect, so the step must never run. */
  | 'cancelled'
  /** A refund is in progress, or its process died. */
  | 'undoing'
  | 'undone';

/** A participant's record of one step. It keeps a repeated or late command from having a second effect. */
export type StepRecord = Readonly<{
  ref: StepRef;
  state: StepRecordState;
  /** The reply as JSON, or an empty string if there was none. */
  reply: string;
  /** The rejection code. */
  code?: string;
  /** In the state `started`: the body with which the call is repeated. */
  body?: string;
}>;

/** Given a step's record, returns a result and optionally a new record to write. */
export type StepRule<Answer> = (
  record: StepRecord | undefined,
) => Readonly<{ answer: Answer /** The record to write, if any. */; record?: StepRecord }>;

/** Stores participants' step records. */
export type StepRecords<Tx> = Readonly<{
  /**
   * Returns the project of short topic IDs, or undefined if the client does not know it yet. Without a project, callers
   * must use full topic names or the `projectId` option.
   */
  project?(): string | undefined;
  /**
   * Reads a record, before the transaction's first write. The transaction must not commit if another one changes the
   * record in between.
   */
  readIn(transaction: Tx, ref: StepRef): Promise<StepRecord | undefined>;
  writeIn(transaction: Tx, record: StepRecord): void;
  /**
   * Runs `work` with a transaction whose writes can be discarded. If `work` returns `isKept: true`, its writes become
   * part of `transaction`, in order. If it returns `isKept: false` or throws, they are discarded, and any error is
   * rethrown. Calls on one transaction must not overlap.
   */
  buffered<Result>(
    transaction: Tx,
    work: (bufferedTransaction: Tx) => Promise<Readonly<{ result: Result; isKept: boolean }>>,
  ): Promise<Result>;
  /**
   * Reads the record, applies `rule` and writes the result, in a transaction of its own. The rule may run several
   * times, even after a commit whose response was lost. Rejects with `STORE_UNAVAILABLE` if the outcome is unknown, and
   * with `UNREADABLE_STEP` for an unrecognized record.
   */
  change<Answer>(ref: StepRef, rule: StepRule<Answer>): Promise<Answer>;
}>;

/** The ID of the record's document or row. */
export const stepRecordId = ({ consumer, saga, id, step }: StepRef): string =>
  hashOf('saga step', consumer, saga, id, step);

const DAY_MS = 86_400_000;

/**
 * How long step records are kept. It exceeds the longest deadline (28 days) plus Pub/Sub's longest retention (31 days),
 * with a margin for parked sagas.
 */
export const STEP_RETENTION_MS = 90 * DAY_MS;
