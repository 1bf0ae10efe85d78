/**
 * Measures one busy ordered stream that many instances consume, with 15 ms added to each store call. Instances contend
 * for the stream's document, because they write it whenever they store an early message. The baseline is therefore the
 * same number of instances that only increment one document in transactions.
 */
import type { Firestore } from '@google-cloud/firestore';
import { orderedDelivery } from 'pubsub-guarantees/order';
import { firestoreStreams } from 'pubsub-guarantees/order/firestore';
import { total } from '../order-cost/billed-operations.ts';
import { type Counted, counted } from '../order-cost/counting-client.ts';
import { all } from '../order-cost/streams.ts';
import { startEmbedded } from '../servers/start.ts';
import { type Figures, type Spread, spreadOver } from './instances.ts';

type Print = (line: string) => void;
type Spreads = Readonly<Record<string, Spread>>;
type Row = Figures & Readonly<{ operations: number; transactionsPerSecond: number; ratio: number }>;
type Rows = Readonly<Record<string, Row>>;

const UNPACED = '20 × 1';
const CALM = '20 × 1, 10 a second';
const BUSY = '20 × 1, 25 a second';
/**
 * The load cases for 20 instances. The unthrottled case runs first as a warm-up. Otherwise a cold start would raise the
 * p99 at low load, and the slowdown at high load would look too small.
 */
const TWENTY_INSTANCES: Spreads = {
  [UNPACED]: { instances: 20, outstanding: 1, messages: 300 },
  [CALM]: { instances: 20, outstanding: 1, messages: 100, perSecond: 10 },
  [BUSY]: { instances: 20, outstanding: 1, messages: 200, perSecond: 25 },
};
const TRANSACTIONS = 200;

export const scaleOut = (print: Print): Promise<object> =>
  withServer(async (server) => {
    const rows = await measure(server, print);
    print(`p99 at 25 a second ÷ at 10 a second: ${slowdown(rows).toFixed(1)}`);
    return rows;
  });

const slowdown = (rows: Rows): number => (rows[BUSY]?.p99Ms ?? NaN) / (rows[CALM]?.p99Ms ?? NaN);

async function withServer(use: (server: Counted) => Promise<object>): Promise<object> {
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  const servers = await startEmbedded({ storeDelayMs: 15 });
  try {
    return await counted(servers.firestorePort, use);
  } finally {
    await servers.close();
  }
}

async function measure({ firestore, take }: Counted, print: Print): Promise<Rows> {
  const row = (name: string, cells: readonly string[]): void =>
    print(name.padEnd(34) + cells.map((cell) => cell.padStart(15)).join(''));
  row('instances × outstanding', ['messages/s', 'p99 ms', 'operations', 'transactions/s', 'ratio']);
  const figures: Record<string, Row> = {};
  const bareByInstances = new Map<number, number>();
  for (const [name, spread] of Object.entries(TWENTY_INSTANCES)) {
    const bare =
      bareByInstances.get(spread.instances) ?? (await transactionsPerSecond(firestore, spread.instances));
    bareByInstances.set(spread.instances, bare);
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
