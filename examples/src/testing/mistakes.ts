/**
 * Ten classic mistakes, each followed by its fixed handler. `gallery.test.ts` explores them, and the docs quote them.
 */
import { ack, type Handler, outgoing, sleep } from 'pubsub-guarantees';
import type { InboxHandler } from 'pubsub-guarantees/dedup';
import type { HandlerParts, MemoryTransaction, PlainHandler } from 'pubsub-guarantees/testing';
import { keyOf } from '../handlers.ts';

export type Services = Readonly<{
  card: { charge(order: { cents: number; key?: string }): Promise<void> };
  db: { get(id: string): Promise<unknown>; set(id: string, value: unknown): Promise<void> };
  bucket: { read(name: string): Promise<string | undefined>; delete(name: string): Promise<void> };
  printer: { render(page: number, token?: string): Promise<void> };
  crm: { setAddress(address: string, token?: string): Promise<void> };
}>;

type Plain = (services: Services, parts: HandlerParts) => PlainHandler;
type Guarded = (services: Services, parts: HandlerParts) => Handler;
type Inbox = (services: Services, parts: HandlerParts) => InboxHandler<MemoryTransaction>;

// #region marksFirst
export const marksFirst: Plain =
  ({ db, card }) =>
  async (message) => {
    if (await db.get(keyOf(message))) return;
    await db.set(keyOf(message), 'seen');
    await card.charge({ cents: 1990, key: keyOf(message) });
  };
// #endregion

// #region marksLast
export const marksLast: Plain =
  ({ db, card }) =>
  async (message) => {
    if (await db.get(keyOf(message))) return;
    await card.charge({ cents: 1990, key: keyOf(message) });
    await db.set(keyOf(message), 'seen');
  };
// #endregion

// #region acksInFinally
export const acksInFinally: Plain =
  ({ card }) =>
  async (message) => {
    try {
      await card.charge({ cents: 1990, key: keyOf(message) });
    } finally {
      message.ack();
    }
  };
// #endregion

// #region acksOnSuccess
export const acksOnSuccess: Plain =
  ({ card }) =>
  async (message) => {
    try {
      await card.charge({ cents: 1990, key: keyOf(message) });
      message.ack();
    } catch {
      message.nack();
    }
  };
// #endregion

// #region chargesWithoutKey
export const chargesWithoutKey: Guarded =
  ({ card }) =>
  async () => {
    await card.charge({ cents: 1990 });
    return ack();
  };
// #endregion

// #region chargesWithKey
export const chargesWithKey: Guarded =
  ({ card }) =>
  async (message) => {
    await card.charge({ cents: 1990, key: keyOf(message) });
    return ack();
  };
// #endregion

// #region writesOutside
export const writesOutside: Inbox =
  ({ db }) =>
  async () => {
    const balance = Number((await db.get('balance')) ?? 0);
    await db.set('balance', balance + 10);
    return ack();
  };
// #endregion

// #region writesInside
export const writesInside: Inbox =
  () =>
  async (_message, { transaction }) => {
    const balance = Number((await transaction.get('balance')) ?? 0);
    transaction.set('balance', balance + 10);
    return ack();
  };
// #endregion

// #region publishesItself
export const publishesItself: Inbox =
  (_services, { publisher }) =>
  async (message, { transaction }) => {
    transaction.set(keyOf(message), 'paid');
    await publisher.publish(outgoing('receipts', { data: 'paid' }));
    return ack();
  };
// #endregion

// #region returnsItsMessage
export const returnsItsMessage: Inbox =
  () =>
  async (message, { transaction }) => {
    transaction.set(keyOf(message), 'paid');
    return ack('handled', [outgoing('receipts', { data: 'paid' })]);
  };
// #endregion

// #region swallowsAbort
export const swallowsAbort: Guarded =
  ({ printer }) =>
  async (_message, { signal, fencingToken }) => {
    for (const page of [1, 2, 3]) {
      try {
        signal.throwIfAborted();
      } catch {
        // Nearly done: finish anyway.
      }
      await printer.render(page, fencingToken);
    }
    return ack();
  };
// #endregion

// #region stopsOnAbort
export const stopsOnAbort: Guarded =
  ({ printer }) =>
  async (_message, { signal, fencingToken }) => {
    for (const page of [1, 2, 3]) {
      signal.throwIfAborted();
      await printer.render(page, fencingToken);
    }
    return ack();
  };
// #endregion

// #region readsOwnClock
export const readsOwnClock: Guarded =
  ({ card }) =>
  async (message) => {
    await card.charge({ cents: 1990, key: `${keyOf(message)}/${Date.now()}` });
    return ack();
  };
// #endregion

// #region countsInMemory
export const countsInMemory: Inbox = () => {
  let last = 0;
  return async (message, { transaction }) => {
    last += 1;
    transaction.set(`invoices/${last}`, keyOf(message));
    return ack();
  };
};
// #endregion

// #region countsInStore
export const countsInStore: Inbox =
  () =>
  async (message, { transaction }) => {
    const last = Number((await transaction.get('last')) ?? 0) + 1;
    transaction.set('last', last);
    transaction.set(`invoices/${last}`, keyOf(message));
    return ack();
  };
// #endregion

// #region retriesInside
export const retriesInside: Guarded =
  ({ crm }, { clock }) =>
  async ({ data }) => {
    for (;;) {
      try {
        await crm.setAddress(data.toString());
        return ack();
      } catch {
        await sleep(clock, 300_000);
      }
    }
  };
// #endregion

// #region leavesRetries
export const leavesRetries: Guarded =
  ({ crm }) =>
  async ({ data }, { fencingToken }) => {
    await crm.setAddress(data.toString(), fencingToken);
    return ack();
  };
// #endregion

// #region deletesFirst
export const deletesFirst: Inbox =
  ({ bucket }) =>
  async (_message, { transaction }) => {
    transaction.set('imported', await bucket.read('upload.csv'));
    await bucket.delete('upload.csv');
    return ack();
  };
// #endregion

// #region deletesAfterwards
export const deletesAfterwards: Inbox =
  ({ bucket }) =>
  async (_message, { transaction }) => {
    transaction.set('imported', await bucket.read('upload.csv'));
    return ack('handled', [outgoing('uploads-to-delete', { data: 'upload.csv' })]);
  };
// #endregion
