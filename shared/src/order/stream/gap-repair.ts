/** The port through which a stream asks for its missing messages. outbox/gap-repair.ts implements it. */

export type NumberRange = Readonly<{ from: number; to: number }>;

/** Fills a gap in an ordered stream from its publisher's outbox. */
export type GapRepair = Readonly<{
  /**
   * Republishes the messages in this range that the outbox still has, and returns their numbers. One call handles up to
   * 1,000 rows or about 20 seconds of work. Rejects with TransientError if the store or Pub/Sub is unavailable.
   */
  republish(key: string, range: NumberRange): Promise<readonly number[]>;
}>;
