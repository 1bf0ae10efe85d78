/**
 * The kitchen participant, which performs the pivot: a confirmed order is cooked and paid for. The kitchen may fail to
 * reply, or crash right after it confirms. The orchestrator then resends the command, and finally withdraws the step.
 */
import type { Publisher } from 'pubsub-guarantees';
import { done, refused } from 'pubsub-guarantees/sagas';
import { serve } from './participant-process.ts';

type Body = Readonly<{ order: string; dish: string }>;

/** With `FOOD_KITCHEN_DIES`, kills the process after its first reply is committed and before it is published. */
const dying = (publisher: Publisher): Publisher => ({
  publish: () => {
    process.kill(process.pid, 'SIGKILL');
    return publisher.publish({ topic: 'never', data: Buffer.alloc(0), attributes: {} });
  },
});

await serve(
  'kitchen',
  (firestore, effects) => ({
    kitchen: {
      async do({ order, dish }: Body, { transaction }) {
        if (dish === 'soup') return refused('SOLD_OUT');
        if (dish === 'stew') throw new Error('too busy to answer');
        transaction.set(firestore.collection('food-dishes').doc(order), { dish });
        effects.note(transaction, { order, step: 'kitchen', what: 'do' });
        return done();
      },
    },
  }),
  process.env['FOOD_KITCHEN_DIES'] === undefined ? {} : { replies: dying },
);
