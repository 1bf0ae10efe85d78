/**
 * Measures the time from the expiry of a crashed worker's lease until a worker with default settings reruns the job.
 * The crash is simulated by a claim that is never renewed.
 */
import { ack } from 'pubsub-guarantees';
import { worker } from 'pubsub-guarantees/jobs';
import { type Ground, rounded, timed } from './postgres-setup.ts';

/**
 * A worker checks for expired leases about once a second. These lease durations end at different points within that
 * interval.
 */
const LEASES_MS = [200, 400, 600, 800, 1_000];

/** Returns the longest of five takeovers, in seconds. */
export async function takeOver(ground: Ground): Promise<number> {
  const store = await ground.store('taken_over');
  const lateMs: number[] = [];
  for (const leaseMs of LEASES_MS) {
    await store.submit([{ role: 'r', kind: 'k', payload: 1 }]);
    const claim = { roles: [{ role: 'r', leaseMs }], limit: 1, suspect: false, ageingMs: 60_000 };
    await store.exchange('dead', 1, { renew: [], settle: [], claim });
    const again = Promise.withResolvers<void>();
    const k = async () => {
      again.resolve();
      return ack();
    };
    const running = worker(store, { r: { runTimeout: '1m', handle: { k } } }, { drainOnSigterm: false });
    lateMs.push((await timed(() => again.promise)) - leaseMs);
    await running.stop();
  }
  return rounded(Math.max(...lateMs) / 1_000);
}
