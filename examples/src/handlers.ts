/**
 * The handlers of the examples. Each takes its dependencies as arguments, so that an example can run it against the
 * local stack and `testing/` can run the same code with injected faults.
 */
import type { DocumentReference, Transaction } from '@google-cloud/firestore';
import { ack, type Handler, type Message, outgoing } from 'pubsub-guarantees';
import type { InboxHandler } from 'pubsub-guarantees/dedup';
import type { Added, Outbox } from 'pubsub-guarantees/outbox';

/** Returns the idempotency key for a message's outgoing calls. All copies of a message have the same key. */
export const keyOf = (message: Message): string => message.attributes['dedupId'] ?? message.id;

export type Card = Readonly<{ charge(key: string, what: string): Promise<void> }>;

/**
 * The deduplication example. A crash after the charge reruns the handler, so the card service gets an idempotency key.
 */
export const charge =
  (card: Card): Handler =>
  async (message) => {
    await card.charge(keyOf(message), message.data.toString());
    return ack();
  };

export type Tracking = Readonly<{ record(number: string, what: string): Promise<void> }>;

/**
 * The ordering example. A sequence number may be redelivered after a crash, but never before its predecessor is done.
 */
export const ship =
  (tracking: Tracking): Handler =>
  async (message) => {
    await tracking.record(message.attributes['sequence'] ?? '?', message.data.toString());
    return ack();
  };

export type Reminders = Readonly<{ send(key: string, text: string): Promise<void> }>;

/** The delay example. A delayed message may be republished twice with the same `dedupId`. */
export const remind =
  (reminders: Reminders): Handler =>
  async (message) => {
    await reminders.send(keyOf(message), message.data.toString());
    return ack();
  };

/** The inbox example. The handler may run more than once, so it writes only through the transaction. */
export const book =
  (account: DocumentReference, receipts: string): InboxHandler<Transaction> =>
  async (message, { transaction }) => {
    const { amount } = JSON.parse(message.data.toString()) as { amount: number };
    const { balance = 0, payments = 0 } = (await transaction.get(account)).data() ?? {};
    transaction.set(account, { balance: balance + amount, payments: payments + 1 });
    return ack('handled', [outgoing(receipts, { data: `received: ${amount} EUR` })]);
  };

// #region placeOrder
type Order = Readonly<{ customer: string; what: string; isPaid: boolean }>;

/**
 * The outbox example. The order and its event commit together. The document's path is the ID, so a repeated call adds
 * nothing.
 */
export const placeOrder =
  (box: Outbox<Transaction>, topic: string) =>
  (document: DocumentReference, { customer, what, isPaid }: Order): Promise<Added> =>
    document.firestore.runTransaction(async (transaction) => {
      // Reserve before any write, because the outbox reads the customer's counter and reads must come first.
      const slot = await box.reserve(transaction, { id: document.path, sequenceKey: customer });
      if (!slot.isRepeat) transaction.create(document, { customer, what });
      if (!isPaid) throw new Error(`${what}: the payment was refused`);
      return slot.add(outgoing(topic, { data: `ordered: ${what}` }));
    });
// #endregion
