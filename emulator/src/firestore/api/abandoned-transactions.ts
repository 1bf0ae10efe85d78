/**
 * Rolls back transactions whose client has disconnected. The real service releases their locks after 60 s of
 * inactivity, which is too long when developers kill processes on purpose. The emulator ends a transaction one second
 * after its last connection closes. That second lets a running client continue on a new connection.
 */
import type { Cancel, Clock } from '../../time/clock.ts';

export type AbandonedTransactionTracker = Readonly<{
  /** Tracks which transaction a call uses, begins or ends, and on which connection. */
  during<Answer>(call: TrackedCall, runCall: () => Promise<Answer>): Promise<Answer>;
  disconnected(peer: string): void;
  close(): void;
}>;

export type TrackedCall = Readonly<{ peer: string; method: string; request: unknown }>;

const DISCONNECT_GRACE_MS = 1_000;
const TRANSACTION_ENDING_METHODS = /\/(Commit|Rollback)$/;

type TransactionUse = Readonly<{ peer: string; database: string; transaction: Uint8Array }>;

/** `rollback` ends a transaction, and may throw if the transaction has already ended. */
export function trackAbandonedTransactions(
  clock: Clock,
  rollback: (database: string, transaction: Uint8Array) => void,
): AbandonedTransactionTracker {
  const lastUses = new Map<string, TransactionUse>();
  const graceTimers = new Set<Cancel>();

  function recordUse({ peer, request }: TrackedCall, transaction: Uint8Array | undefined): void {
    const database = databaseIn(request);
    if (transaction === undefined || database === undefined) return;
    lastUses.set(keyOf(transaction), { peer, database, transaction });
  }

  function rollBackAbandoned(key: string, { database, transaction }: TransactionUse): void {
    lastUses.delete(key);
    try {
      rollback(database, transaction);
    } catch {
      // The transaction had already ended.
    }
  }

  return {
    async during(call, runCall) {
      const transactionId = transactionIn(call.request);
      recordUse(call, transactionId);
      try {
        const response = await runCall();
        recordUse(call, transactionIn(Array.isArray(response) ? response[0] : response));
        return response;
      } finally {
        if (transactionId !== undefined && TRANSACTION_ENDING_METHODS.test(call.method))
          lastUses.delete(keyOf(transactionId));
      }
    },
    disconnected(peer) {
      const orphanedUses = [...lastUses].filter(([, use]) => use.peer === peer);
      if (orphanedUses.length === 0) return;
      const cancelTimer = clock.after(DISCONNECT_GRACE_MS, () => {
        graceTimers.delete(cancelTimer);
        // A transaction that was used again on another connection has a new entry and is kept.
        for (const [key, use] of orphanedUses) if (lastUses.get(key) === use) rollBackAbandoned(key, use);
      });
      graceTimers.add(cancelTimer);
    },
    close() {
      for (const cancelTimer of graceTimers) cancelTimer();
      graceTimers.clear();
      lastUses.clear();
    },
  };
}

const keyOf = (transaction: Uint8Array): string => Buffer.from(transaction).toString('base64');

function transactionIn(message: unknown): Uint8Array | undefined {
  if (typeof message !== 'object' || message === null || !('transaction' in message)) return undefined;
  const { transaction } = message;
  return transaction instanceof Uint8Array && transaction.length > 0 ? transaction : undefined;
}

/** Returns the database that a request names, directly or through a resource in it. */
function databaseIn(request: unknown): string | undefined {
  if (typeof request !== 'object' || request === null) return undefined;
  const nameFields = ['database', 'parent', 'name'].map((field) => Reflect.get(request, field) as unknown);
  const resource = nameFields.find((value) => typeof value === 'string');
  return /^projects\/[^/]+\/databases\/[^/]+/.exec(resource ?? '')?.[0];
}
