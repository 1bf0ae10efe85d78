/**
 * The food order saga. It reserves the payment, finds a courier and gets the kitchen's confirmation (the pivot). It
 * then collects the payment and notifies the customer. The `saga` function of `npm start` runs it, and its participants
 * are in this folder.
 *
 * The timeouts are short, so that a run shows what happens if a participant does not reply. A real shop would wait for
 * minutes.
 */
import { defineSaga } from 'pubsub-guarantees/sagas';

export type FoodOrder = Readonly<{
  id: string;
  /** In cents. */
  total: number;
  /** The delivery address. No courier delivers to `far side`. */
  to: string;
  /** The kitchen rejects `soup`, and never replies to an order for `stew`. */
  dish: string;
}>;

/** After this many attempts, the orchestrator withdraws the kitchen step. */
const KITCHEN_ATTEMPTS = 2;

export const foodOrder = defineSaga<FoodOrder>('food-order', { version: 1, deadline: '2m' })
  .compensable('payment', {
    topic: 'food-payments',
    do: ({ id, total }) => ({ order: id, reserve: total }),
    undo: ({ id }) => ({ order: id }),
    replyTimeout: '5s',
    maxAttempts: 10,
  })
  .compensable('courier', {
    topic: 'food-couriers',
    do: ({ id, to }) => ({ order: id, to }),
    undo: ({ id }) => ({ order: id }),
    replied: (order, reply) => ({ ...order, courier: (reply as { courier: string }).courier }),
    replyTimeout: '5s',
    maxAttempts: 10,
  })
  .pivot('kitchen', {
    topic: 'food-kitchen',
    do: ({ id, dish }) => ({ order: id, dish }),
    replyTimeout: '5s',
    maxAttempts: KITCHEN_ATTEMPTS,
  })
  .retriable('collect', {
    topic: 'food-payments',
    do: ({ id, total }) => ({ order: id, collect: total }),
    replyTimeout: '5s',
  })
  .retriable('notify', {
    topic: 'food-notices',
    do: ({ id, courier }) => ({ order: id, text: `${courier} brings your order` }),
    replyTimeout: '5s',
  });
