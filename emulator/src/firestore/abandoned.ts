/**
 * Rolls back transactions whose client has disconnected. The real service frees their locks after 60 s of idleness,
 * which is too long when processes are killed on purpose during development. Here they end one second after their last
 * connection closes, which gives a live client time to continue on another connection.
 */
import type { Cancel, Clock } from '../clock.ts';

export type Abandoned = Readonly<{
  /** Tracks which transaction a call uses, begins or ends, and on which connection. */
  during<Answer>(call: SeenCall, run: () => Promise<Answer>): Promise<Answer>;
  disconnected(peer: string): void;
  close(): void;
}>;

export type SeenCall = Readonly<{ peer: string; method: string; request: unknown }>;

const GRACE_MS = 1_000;
const ENDING = /\/(Commit|Rollback)$/;

type Use = Readonly<{ peer: string; database: string; transaction: Uint8Array }>;

/** `rollback` ends a transaction, and may throw if the transaction has already ended. */
export function abandoned(
  clock: Clock,
  rollback: (database: string, transaction: Uint8Array) => void,
): Abandoned {
  const uses = new Map<string, Use>();
  const timers = new Set<Cancel>();

  function note({ peer, request }: SeenCall, transaction: Uint8Array | undefined): void {
    const database = databaseIn(request);
    if (transaction === undefined || database === undefined) return;
    uses.set(keyOf(transaction), { peer, database, transaction });
  }

  function end(key: string, { database, transaction }: Use): void {
    uses.delete(key);
    try {
      rollback(database, transaction);
    } catch {
      // The transaction had already ended.
    }
  }

  return {
    async during(call, run) {
      const used = transactionIn(call.request);
      note(call, used);
      try {
        const answer = await run();
        note(call, transactionIn(Array.isArray(answer) ? answer[0] : answer));
        return answer;
      } finally {
        if (used !== undefined && ENDING.test(call.method)) uses.delete(keyOf(used));
      }
    },
    disconnected(peer) {
      const left = [...uses].filter(([, use]) => use.peer === peer);
      if (left.length === 0) return;
      const cancel = clock.after(GRACE_MS, () => {
        timers.delete(cancel);
        // A transaction that was used again on another connection has a new entry and is kept.
        for (const [key, use] of left) if (uses.get(key) === use) end(key, use);
      });
      timers.add(cancel);
    },
    close() {
      for (const cancel of timers) cancel();
      timers.clear();
      uses.clear();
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
  const named = ['database', 'parent', 'name'].map((field) => Reflect.get(request, field) as unknown);
  const resource = named.find((value) => typeof value === 'string');
  return /^projects\/[^/]+\/databases\/[^/]+/.exec(resource ?? '')?.[0];
}
