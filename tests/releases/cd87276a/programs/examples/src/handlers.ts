/**
 * The handlers of the examples. Each takes what it calls as an argument, so that the example runs it against the local
 * stack and `testing/` explores the same code with faults.
 */
import type { DocumentReference, Transaction } from '@google-cloud/firestore';
import { ack, type Handler, type Message, outgoing } from 'pubsub-guarantees';
import type { InboxHandler } from 'pubsub-guarantees/dedup';
import type { Added, Outbox } from 'pubsub-guarantees/outbox';

/** The same for every repeat of a message: the idempotency key of the calls that are made for it. */
export const keyOf = (message: Message): string => message.attributes['dedupId'] ?? message.id;

export type Card = Readonly<{ charge(key: string, what: string): Promise<void> }>;

/** Once. A crash after the charge runs the handler again, so the card service gets a key. */
export const charge =
  (card: Card): Handler =>
  async (message) => {
    await card.charge(keyOf(message), message.data.toString());
    return ack();
  };

export type Tracking = Readonly<{ record(number: string, what: string): Promise<void> }>;

/** In order. A number may come again after a crash, but never before the one in front of it is done. */
export const ship =
  (tracking: Tracking): Handler =>
  async (message) => {
    await tracking.record(message.attributes['sequence'] ?? '?', message.data.toString());
    return ack();
  };

export type Reminders = Readonly<{ send(key: string, text: string): Promise<void> }>;

/** Later. A delayed message may be republished twice, under one `dedupId`. */
export const remind =
  (reminders: Reminders): Handler =>
  async (message) => {
    await reminders.send(keyOf(message), message.data.toString());
    return ack();
  };

/** The inbox. The handler may run more than once, and writes through the transaction alone. */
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

/** The outbox. The order and its event are one commit; the document's path makes a repeated call add nothing. */
export const placeOrder =
  (box: Outbox<Transaction>, topic: string) =>
  (document: DocumentReference, { customer, what, isPaid }: Order): Promise<Added> =>
    document.firestore.runTransaction(async (transaction) => {
      // Reads come first: the outbox looks at the customer's counter.
      const slot = await box.reserve(transaction, { id: document.path, sequenceKey: customer });
      if (!slot.isRepeat) transaction.create(document, { customer, what });
      if (!isPaid) throw new Error(`${what}: the payment was refused`);
      return slot.add(outgoing(topic, { data: `ordered: ${what}` }));
    });
// #endregion
