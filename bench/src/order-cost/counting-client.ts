/** A Firestore client that connects through the counting relay, which runs in a separate process. */
import type { Firestore } from '@google-cloud/firestore';
import { beside } from '../later/child-process.ts';
import { withClient } from '../once-firestore/clients.ts';
import type { Operations } from './billed-operations.ts';

export type Counted = Readonly<{
  firestore: Firestore;
  /** Returns and resets the billed operations and call counts. No call may be in flight. */
  take(): Promise<Taken>;
}>;

/** `calls` is keyed by method and status, such as `Commit OK`. */
type Taken = Readonly<{ operations: Operations; calls: Readonly<Record<string, number>> }>;

export async function counted<Value>(
  port: number,
  use: (counted: Counted) => Promise<Value>,
): Promise<Value> {
  const relay = await beside<Readonly<{ port: number; control: number }>>(
    new URL('./serve-counting.ts', import.meta.url),
    [String(port)],
  );
  const take = async (): Promise<Taken> => {
    const answer = await fetch(`http://127.0.0.1:${relay.ready.control}`);
    return (await answer.json()) as Taken;
  };
  try {
    return await withClient(relay.ready.port, (firestore) => use({ firestore, take }));
  } finally {
    await relay.close();
  }
}
