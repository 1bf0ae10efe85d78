/**
 * Buffers a step's Firestore writes until the step returns, so that a rejected step writes nothing. Reads pass through,
 * and must come before writes as in any Firestore transaction.
 *
 * Each real transaction has one proxy, which is reused when the transaction is retried. State that is keyed by the
 * transaction object, such as an outbox's, therefore works through the proxy too.
 */
import type { Transaction } from '@google-cloud/firestore';
import type { StepRecords } from '../step-records.ts';

type Buffer = Readonly<{ transaction: Transaction; writes: (() => unknown)[] }>;

const WRITES: ReadonlySet<unknown> = new Set(['create', 'set', 'update', 'delete']);

export function bufferedTransactions(): StepRecords<Transaction>['buffered'] {
  const buffers = new WeakMap<Transaction, Buffer>();
  return async (transaction, work) => {
    const buffer = buffers.get(transaction) ?? bufferOf(transaction);
    buffers.set(transaction, buffer);
    buffer.writes.length = 0;
    const { result, isKept } = await work(buffer.transaction);
    const writes = buffer.writes.splice(0);
    if (isKept) for (const write of writes) write();
    return result;
  };
}

function bufferOf(inner: Transaction): Buffer {
  const writes: (() => unknown)[] = [];
  const transaction: Transaction = new Proxy(inner, {
    get(target, name) {
      const value: unknown = Reflect.get(target, name, target);
      if (typeof value !== 'function') return value;
      return (...given: unknown[]): unknown => {
        if (WRITES.has(name)) {
          writes.push(() => Reflect.apply(value, target, given));
          return transaction;
        }
        if (writes.length > 0)
          return Promise.reject(new Error('Firestore transactions require all reads before all writes.'));
        return Reflect.apply(value, target, given);
      };
    },
  });
  return { transaction, writes };
}
