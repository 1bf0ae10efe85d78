/** The config file and the database operations that the tests of transactions and of the inbox share. */
import type { TestContext } from 'node:test';
import type { PubSub } from '@google-cloud/pubsub';
import type { App, AppMessage } from 'pubsub-guarantees/app';
import type { DevStack } from './dev-stack.ts';

export type Ground<Tx> = Readonly<{
  dev: DevStack;
  pubsub: PubSub;
  open(t: TestContext): App<Tx> & Readonly<{ problems: string[] }>;
  /** Adds a row without a unique key, so that a repeated write shows. */
  write(transaction: Tx, text: string): Promise<unknown>;
  /** Returns the sorted texts that start with `prefix`. */
  rows(prefix: string): Promise<readonly string[]>;
  /** Calls `work` with a transaction that no app has opened. */
  inForeignTransaction(work: (transaction: Tx) => Promise<void>): Promise<void>;
}>;

export const transactionSubscribers = (store: string): string => `topics: { rows: {} }
subscribers:
  events: { topic: events }
  copies: { topic: copies }
  keyed: { topic: keyed, orderingKeys: true, once: true }
  reminders: { topic: reminders, later: true }
  billing: { topic: orders, inbox: true, store: ${store} }
  ledger: { topic: entries, inbox: true, inOrder: true, store: ${store} }
  delayed: { topic: delayed, inbox: true, later: true, expire: { after: 1h }, store: ${store} }
  prices: { topic: prices, inbox: true, store: ${store}, latest: { key: body:/id, version: body:/version } }
  fulfil: { topic: fulfil, later: true }
  stock: { topic: stock, store: ${store} }
  payments: { topic: payments }
`;

export const collect = <Tx>(app: App<Tx>, subscriber: string): AppMessage[] => {
  const messages: AppMessage[] = [];
  app.subscribe(subscriber, (message) => messages.push(message));
  return messages;
};

export const bodiesOf = (messages: readonly AppMessage[]): string[] =>
  messages.map((message) => message.json<string>()).toSorted();
