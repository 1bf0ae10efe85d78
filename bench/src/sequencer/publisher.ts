/**
 * A child process that runs concurrent publishers on one key for a fixed time. Each publisher sends its next message as
 * soon as the previous message gets a sequence number. The process reports that it is ready, starts on its parent's
 * signal and exits with its parent.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { withClient } from '../once-firestore/clients.ts';
import { WAYS, type WayName } from './strategies.ts';

export type Reported = Readonly<{
  numbers: readonly number[];
  /** The number of publishes that completed within the time window. */
  inTime: number;
  failed: number;
  /** One example of a failure. */
  failure?: string;
  /** The number of publishes that were still pending after the grace period. Their result is unknown. */
  unanswered: number;
}>;

/** How long to wait for publishes that are in flight when the window ends. */
const GRACE_MS = 5_000;

process.once('disconnect', () => process.exit(0));
const [way = '', port, key = '', lanes, windowMs] = process.argv.slice(2);

await withClient(Number(port), async (firestore) => {
  const publish = WAYS[way as WayName](firestore);
  await publish(`warm-up-${randomUUID()}`);
  const begin = new Promise<void>((resolve) => process.once('message', () => resolve()));
  process.send?.('ready');
  await begin;
  const end = performance.now() + Number(windowMs);
  const numbers: number[] = [];
  let [inTime, failed, unanswered] = [0, 0, 0];
  let failure: string | undefined;
  const lane = async (): Promise<void> => {
    while (performance.now() < end) {
      unanswered += 1;
      try {
        numbers.push(await publish(key));
        if (performance.now() < end) inTime += 1;
      } catch (error) {
        failed += 1;
        failure = String(error);
      }
      unanswered -= 1;
    }
  };
  const all = Promise.all(Array.from({ length: Number(lanes) }, lane));
  await Promise.race([all, wait(Number(windowMs) + GRACE_MS)]);
  const reported: Reported = {
    numbers,
    inTime,
    failed,
    unanswered,
    ...(failure !== undefined && { failure }),
  };
  await new Promise((resolve) => process.send?.(reported, resolve));
  // Exiting aborts the remaining publishes by closing their connections.
  process.exit(0);
});
