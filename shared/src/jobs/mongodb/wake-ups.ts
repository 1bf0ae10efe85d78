/**
 * Wake-ups from a change stream. The stream is read with plain commands: unlike the driver's cursors they take a signal, which
 * closes a silent connection.
 */
import type { Db, Document } from 'mongodb';
import { withTimeoutSignal } from '../../async/time-limit.ts';
import type { Clock } from '../../core/clock.ts';
import { storeUnavailable } from '../../core/errors.ts';

type Cursor = Readonly<{
  id: bigint;
  nextBatch?: readonly Readonly<{ documentKey?: Readonly<{ _id: string }> }>[];
}>;

/** The server responds to an idle change stream after this time. */
const IDLE_RESPONSE_MS = 1_000;

/** Resolves if the server ends the stream. Rejects if the stream breaks or goes silent, and when `signal` is aborted. */
export async function watchWakeUps(
  db: Db,
  collection: string,
  onWake: (role?: string) => void,
  { clock, limitMs, signal }: Readonly<{ clock: Clock; limitMs: number; signal: AbortSignal }>,
): Promise<void> {
  await db.client.withSession(async (session) => {
    const options = { session, readPreference: 'primary', useBigInt64: true } as const;
    const sendCommand = (command: Document): Promise<Cursor> =>
      withTimeoutSignal(clock, IDLE_RESPONSE_MS + limitMs, signal, async (timeoutSignal) => {
        const { cursor } = await db
          .command(command, { ...options, signal: timeoutSignal })
          .catch((error: unknown) => {
            throw timeoutSignal.aborted
              ? storeUnavailable('The MongoDB change stream stopped responding.')
              : error;
          });
        return { ...cursor, id: BigInt(cursor.id) };
      });
    let cursor = await sendCommand({
      aggregate: collection,
      pipeline: [{ $changeStream: {} }],
      cursor: { batchSize: 0 },
    });
    // Wake-ups from before the stream was open are lost.
    onWake();
    while (cursor.id !== 0n) {
      cursor = await sendCommand({ getMore: cursor.id, collection, maxTimeMS: IDLE_RESPONSE_MS });
      for (const { documentKey } of cursor.nextBatch ?? []) if (documentKey) onWake(documentKey._id);
    }
  });
}
