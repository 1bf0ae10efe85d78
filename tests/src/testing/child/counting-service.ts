/** A mistake that shows with Google's client alone: it repeats a commit whose reply was lost, increments included. */
import { FieldValue, Firestore } from '@google-cloud/firestore';
import { ack } from 'pubsub-guarantees';
import type { StackService } from 'pubsub-guarantees/testing/stack';

const firestore = new Firestore({ projectId: 'demo-project' });

export const service: StackService<{ log: { note(pid: number): Promise<void> } }> = ({ log }) => ({
  async handler() {
    await log.note(process.pid);
    await firestore.doc('counters/sold').set({ count: FieldValue.increment(1) }, { merge: true });
    return ack();
  },
});
