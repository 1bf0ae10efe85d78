/**
 * Runs only the local stack's three servers until standard input closes. The fourth argument is a delay in milliseconds
 * that is added to each Firestore call.
 */
import {
  createFaults,
  startCloudTasks,
  startFirestore,
  startPubsub,
  systemClock,
} from 'pubsub-guarantees-emulator';

const [pubsub, firestore, tasks, storeDelayMs = 0] = process.argv.slice(2).map(Number);
const clock = systemClock();
const faults = createFaults();
if (storeDelayMs > 0) {
  const action = { type: 'delay', ms: storeDelayMs };
  faults.set({ rules: [{ service: 'firestore', method: '*', action }] });
}
const at = (port: number | undefined) => ({ clock, faults, ...(port !== undefined && { port }) });
await Promise.all([startPubsub(at(pubsub)), startFirestore(at(firestore)), startCloudTasks(at(tasks))]);
process.stdin.once('end', () => process.exit(0)).resume();
