/**
 * Gap repair: republishes the numbers that a consumer is missing. Published rows are kept for their retention, and a
 * republished message has its original `dedupId`.
 */
import { PermanentError, TransientError } from '../core/errors.ts';
import { identifierHash } from '../core/hash.ts';
import { checkOptions, required, type Shape, text, whole } from '../core/options.ts';
import { drain } from './drain.ts';
import { load } from './large.ts';
import type { StreamRow } from './outbox-store.ts';
import { MAX_PAGE_BYTES, readPages } from './pages.ts';
import type { Row, StreamRef } from './rows.ts';
import type { DrainPorts } from './stream-lease.ts';

type Numbers = Readonly<{ from: number; to: number }>;

/** Fills a gap in an ordered stream from its publisher's outbox. */
export type GapRepair = Readonly<{
  /**
   * Republishes the messages in this range that the outbox still has, and returns their numbers. One call handles up to
   * 1,000 rows or about 20 seconds of work. Rejects with TransientError if the store or Pub/Sub is unavailable.
   */
  republish(key: string, range: Numbers): Promise<readonly number[]>;
}>;

/** A call returns after this many rows or `LIMIT_MS`. The next call handles the rest. */
const ROWS = 1_000;
const LIMIT_MS = 20_000;
const NUMBERS_SHAPE: Shape<Numbers> = { from: required(whole(1)), to: required(whole(1)) };

/**
 * Repairs the stream of the key's current counter. Pending rows are published in order, as the relay would. If that is
 * not possible now, the call rejects with TransientError `OUTBOX_PENDING`, so that the consumer does not skip them. The
 * result omits numbers that never had a row or whose row has expired.
 */
export function gapRepair(ports: DrainPorts): GapRepair {
  const { store, clock, pageSize } = ports;
  return {
    async republish(key, range) {
      text('key', key);
      checkOptions<Numbers>(range, NUMBERS_SHAPE, 'range');
      const { from, to } = range;
      const ref = await store.streamOf(key);
      if (ref === undefined) return [];
      const until = clock.monotonic() + LIMIT_MS;
      const done: number[] = [];
      const isOver = (): boolean => clock.monotonic() >= until;
      let fresh: number | undefined;
      const pages = readPages<StreamRow>(pageSize, async (last, limit) => {
        const number = last?.place.number ?? from - 1;
        return number < to && done.length < ROWS ? store.after(ref, number, limit, MAX_PAGE_BYTES) : [];
      });
      for await (const rows of pages) {
        for (const row of rows) {
          const { number } = row.place;
          if (number > to || done.length >= ROWS || isOver()) return done;
          if (row.isSent) {
            if (row.problem === undefined && (await published(ports, row))) done.push(number);
          } else {
            fresh ??= await drained(ports, ref);
            if (number > fresh) throw stillPending(key, number);
            done.push(number);
          }
        }
      }
      return done;
    },
  };
}

const stillPending = (key: string, number: number): TransientError =>
  new TransientError(
    'OUTBOX_PENDING',
    `Sequence ${number} of sequenceKey ${identifierHash(key)} is still waiting in the outbox.`,
  );

/** Drains the stream and returns its last published number. */
async function drained(ports: DrainPorts, ref: StreamRef): Promise<number> {
  const controller = new AbortController();
  const cancel = ports.clock.after(LIMIT_MS, () => controller.abort());
  try {
    return (await drain(ports, ref, controller.signal)).sent;
  } finally {
    cancel();
  }
}

/** Returns false after a permanent failure. That number stays a gap, and the others are still repaired. */
async function published({ publisher, payloads }: DrainPorts, row: Row): Promise<boolean> {
  try {
    await publisher.publish(await load(row, payloads));
    return true;
  } catch (error) {
    if (error instanceof PermanentError) return false;
    throw error;
  }
}
