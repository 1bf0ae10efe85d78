/** An app's transactions in Firestore. */
import type { Transaction } from '@google-cloud/firestore';
import { toMilliseconds } from '../core/duration.ts';
import { MAX_TRANSACTION_DURATION } from '../dedup/firestore/inbox.ts';
import { outbox, type OutboxSlot } from '../outbox/outbox.ts';
import { type Relay, relay } from '../outbox/relay.ts';
import { bufferedTransactions } from '../sagas/firestore/buffered-writes.ts';
import { SHARED_SWEEP_CONSUMER, type Task } from './background.ts';
import type { Services } from './services.ts';
import type { Database, MessageGroup } from './database.ts';

const createRelay = ({ stores, transport, clock, log }: Services): Relay =>
  relay(stores.outbox(), transport, { clock, log, payloads: stores.payloads() });

/** Publishes the rows that a crashed process has left. */
export const firestoreOutboxSweep = (services: Services): Task => ({
  name: 'outbox sweep',
  consumer: SHARED_SWEEP_CONSUMER,
  run: createRelay(services).sweep,
});

/** The first transaction starts the outbox sweep. A subscriber with an inbox lists it among its own sweeps. */
export function firestoreDatabase(services: Services): Database<Transaction> {
  const { stores, clock, settings, background } = services;
  const rows = stores.outbox();
  const box = outbox(rows, { relay: createRelay(services), clock, projectId: settings.project });
  const sweep = firestoreOutboxSweep(services);
  return {
    maxMessageBytes: rows.maxMessageBytes,
    inbox: (timeoutMs) => stores.inbox(`${Math.min(timeoutMs, toMilliseconds(MAX_TRANSACTION_DURATION))}ms`),
    stepRecords: stores.stepRecords,
    transact(work) {
      background.repeat(sweep);
      return stores.client().runTransaction(work);
    },
    async join(tx, work) {
      const reservations: (readonly [OutboxSlot, MessageGroup])[] = [];
      // The user's writes wait until the outbox has read. The client reuses `tx` for a rerun, so each run needs its own
      // buffer. Otherwise a late call from an earlier run would join this one.
      const isRepeat = await bufferedTransactions()(tx, async (transaction) => {
        for (const group of await work(transaction))
          reservations.push([await box.reserve(tx, group.slot), group]);
        // After a lost reply, the client reruns a callback that has committed.
        const hasCommitted = reservations.some(([slot]) => slot.isRepeat);
        return { result: hasCommitted, isKept: !hasCommitted };
      });
      return reservations
        .filter(([slot]) => slot.isRepeat === isRepeat)
        .map(([slot, { messages }]) => slot.add(...messages));
    },
  };
}
