/**
 * One hot stream on many instances, with 15 ms a call of the store. Every hold writes the stream's document, so the
 * yardstick is what one document takes: as many instances that do nothing but count it up in transactions.
 */
import type { Firestore } from '@google-cloud/firestore';
import { orderedDelivery } from 'pubsub-guarantees/order';
import { firestoreStreams } from 'pubsub-guarantees/order/firestore';
import { total } from '../order-cost/billed.ts';
import { type Counted, counted } from '../order-cost/counted.ts';
import { all } from '../order-cost/streams.ts';
import { startEmbedded } from '../servers/start.ts';
import { type Spread, spreadOver } from './instances.ts';

const SPREADS: Readonly<Record<string, Spread>> = {
  '1 × 20': { instances: 1, outstanding: 20, messages: 1_000 },
  '4 × 20': { instances: 4, outstanding: 20, messages: 1_000 },
  '4 × 20, shuffled over 50': { instances: 4, outstanding: 20, messages: 1_000, window: 50 },
  '10 × 8': { instances: 10, outstanding: 8, messages: 800 },
  '20 × 1': { instances: 20, outstanding: 1, messages: 300 },
  '20 × 1, 10 a second': { instances: 20, outstanding: 1, messages: 100, perSecond: 10 },
  '20 × 1, 25 a second': { instances: 20, outstanding: 1, messages: 200, perSecond: 25 },
  '50 × 1': { instances: 50, outstanding: 1, messages: 300 },
};
const TRANSACTIONS = 200;

export async function hotStream(print: (line: string) => void): Promise<object> {
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  const servers = await startEmbedded({ storeDelayMs: 15 });
  try {
    return await counted(servers.firestorePort, (server) => measure(server, print));
  } finally {
    await servers.close();
  }
}

async function measure({ firestore, take }: Counted, print: (line: string) => void): Promise<object> {
  const row = (name: string, cells: readonly string[]): void =>
    print(name.padEnd(34) + cells.map((cell) => cell.padStart(15)).join(''));
  row('instances × outstanding', ['messages/s', 'p99 ms', 'operations', 'transactions/s', 'ratio']);
  const figures: Record<string, object> = {};
  for (const [name, spread] of Object.entries(SPREADS)) {
    const bare = await transactionsPerSecond(firestore, spread.instances);
    await take();
    const { perSecond, p99Ms } = await spreadOver(
      () => orderedDelivery(firestoreStreams(firestore)).middleware,
      spread,
    );
    const operations = total((await take()).operations) / spread.messages;
    const ratio = perSecond / bare;
    row(name, [
      perSecond.toFixed(0),
      p99Ms.toFixed(0),
      operations.toFixed(2),
      bare.toFixed(0),
      ratio.toFixed(2),
    ]);
    figures[name] = { perSecond, p99Ms, operations, transactionsPerSecond: bare, ratio };
  }
  return figures;
}

async function transactionsPerSecond(firestore: Firestore, instances: number): Promise<number> {
  const counter = firestore.collection('counters').doc();
  await counter.create({ count: 0 });
  const turns = Array.from({ length: TRANSACTIONS }).keys();
  const countUp = async (): Promise<void> => {
    while (!turns.next().done) {
      await firestore.runTransaction(async (transaction) => {
        const count: number = (await transaction.get(counter)).get('count');
        transaction.update(counter, { count: count + 1 });
      });
    }
  };
  const begun = performance.now();
  await all(Array.from({ length: instances }, countUp));
  return TRANSACTIONS / ((performance.now() - begun) / 1_000);
}
