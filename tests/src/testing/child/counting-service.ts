/**
 * A service with a bug that appears only with Google's client, which repeats a commit and its increments if the reply
 * is lost.
 */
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
