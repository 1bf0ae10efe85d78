/**
 * Stresses the local servers with 400 transactions on one document, and with a million documents, messages and tasks.
 * It reports time, memory, the longest stall of the servers' shared event loop, and the longest garbage collection
 * pause. Stalls are monitored continuously, so each result includes any stall since the previous result.
 *
 * Each scenario has its own process. Queries and transactions use Google's client. Bulk data is loaded over REST, which
 * is cheapest for the client.
 */
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { Firestore, type Query } from '@google-cloud/firestore';
import type { StackAddresses } from 'pubsub-guarantees-emulator';
import { median } from '../median.ts';
import type { Vitals } from './serve.ts';

type Scene = Readonly<{
  count: number;
  firestore: Firestore;
  /** Sends a request to the control address, and throws unless it succeeds. */
  ask(method: string, path: string, body?: object): Promise<Response>;
  /** Prints a row with the median time of `runs` runs. */
  measure(what: string, work: (run: number) => Promise<unknown>, runs?: number): Promise<void>;
}>;

const PROJECT = 'projects/demo-project';
const BATCH = 500;
const TRANSACTIONS = 400;
const RUNS = 301;

const times = <T>(length: number, make: (index: number) => T): T[] =>
  Array.from({ length }, (_, i) => make(i));

export async function serversAtScale(print: (line: string) => void, size: number): Promise<object> {
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  const count = Math.round(size * 1_000_000);
  const figures: Record<string, Vitals & { ms: number }> = {};
  const row = (what: string, ...cells: readonly (string | number)[]): void =>
    print(what.padEnd(52) + cells.map((cell) => String(cell).padStart(13)).join(''));
  row(`${count} of each`, 'ms', 'MB resident', 'stall, ms', 'GC, ms');
  for (const play of [contention, documents, messages, tasks]) {
    const child = fork(new URL('./serve.ts', import.meta.url), {
      execArgv: ['--conditions=source', '--max-semi-space-size=16'],
    });
    const [addresses] = (await once(child, 'message')) as [StackAddresses];
    const firestore = new Firestore({ projectId: addresses.project, host: addresses.firestore, ssl: false });
    const vitals = async (): Promise<Vitals> => {
      child.send('vitals');
      return (await once(child, 'message'))[0] as Vitals;
    };
    await play({
      count,
      firestore,
      async ask(method, path, body) {
        const sent = body && { body: body instanceof ArrayBuffer ? body : JSON.stringify(body) };
        const response = await fetch(addresses.control + path, { method, ...sent });
        if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
        return response;
      },
      async measure(what, work, runs = 1) {
        const taken: number[] = [];
        for (let run = 0; run < runs; run += 1) {
          const begun = performance.now();
          await work(run);
          taken.push(performance.now() - begun);
        }
        const found = { ms: Number(median(taken).toFixed(1)), ...(await vitals()) };
        figures[`${play.name}: ${what}`] = found;
        row(`${play.name}: ${what}`, found.ms, found.residentMb, found.longestStallMs, found.longestGcMs);
      },
    });
    await firestore.terminate();
    child.disconnect();
    await once(child, 'exit');
  }
  return { count, ...figures };
}

async function contention({ firestore, measure }: Scene): Promise<void> {
  const counter = firestore.doc('counters/one');
  await counter.set({ n: 0 });
  const increment = () =>
    firestore.runTransaction(async (transaction) => {
      transaction.set(counter, { n: Number((await transaction.get(counter)).get('n')) + 1 });
    });
  await measure(`${TRANSACTIONS} transactions on one document`, () =>
    Promise.all(times(TRANSACTIONS, increment)),
  );
  assert.equal((await counter.get()).get('n'), TRANSACTIONS);
}

async function documents(scene: Scene): Promise<void> {
  const { count, firestore, measure } = scene;
  const root = `${PROJECT}/databases/(default)/documents`;
  // Gives each customer five orders. The multiplier scatters them, so that the insertion order differs from the index
  // order.
  const customerOf = (i: number): number => (i * 7_919) % (count / 5);
  await fill(scene, `/v1/${root}:commit`, 'writes', (i) => ({
    update: {
      name: `${root}/orders/${i}`,
      fields: { customer: { integerValue: customerOf(i) }, state: { stringValue: 'open' } },
    },
  }));
  const orders = firestore.collection('orders');
  const equal = (run: number): Query => orders.where('customer', '==', customerOf(run));
  const five = async (found: Promise<{ size: number }>): Promise<void> => assert.equal((await found).size, 5);
  await measure('first query, which builds its index', () => five(equal(0).get()));
  await measure('one by its name, for comparison', (run) => orders.doc(String(run)).get(), RUNS);
  await measure('equality', (run) => five(equal(run).get()), RUNS);
  await measure(
    'range with a limit',
    (run) => five(orders.where('customer', '>=', customerOf(run)).limit(5).get()),
    RUNS,
  );
  await measure(
    'one of two values',
    (run) => five(orders.where('customer', 'in', [customerOf(run), -1]).get()),
    RUNS,
  );
  await measure(
    'equality in a snapshot',
    (run) => five(firestore.runTransaction((reading) => reading.get(equal(run)), { readOnly: true })),
    RUNS,
  );
  const saved = await save(scene);
  await measure('load', () => scene.ask('POST', '/load', saved));
  assert.ok((await orders.doc(String(count - 1)).get()).exists);
}

async function messages(scene: Scene): Promise<void> {
  const { ask, measure } = scene;
  const [topic, subscription] = [`${PROJECT}/topics/orders`, `/v1/${PROJECT}/subscriptions/billing`];
  await ask('PUT', `/v1/${topic}`);
  await ask('PUT', subscription, { topic, ackDeadlineSeconds: 600 });
  const data = Buffer.alloc(100).toString('base64');
  await fill(scene, `/v1/${topic}:publish`, 'messages', () => ({ data }));
  await measure('pull 3', () => ask('POST', `${subscription}:pull`, { maxMessages: 3 }), RUNS);
  const saved = await save(scene);
  await measure('load', () => ask('POST', '/load', saved));
  const { pubsub } = (await (await ask('GET', '/state')).json()) as { pubsub: { backlog: number } };
  assert.equal(pubsub.backlog, scene.count);
}

/** The tasks are loaded as saved state, because creating a million with one call each would take minutes. */
async function tasks(scene: Scene): Promise<void> {
  const { count, ask, measure } = scene;
  const [name, now] = [`${PROJECT}/locations/us-central1/queues/later`, Date.now()];
  const [createTime, scheduleTime] = [now, now + 86_400_000].map((ms) => new Date(ms).toISOString());
  const task = { httpRequest: { url: 'http://127.0.0.1:9/' }, scheduleTime };
  const queues = [
    { name, tasks: times(count, (i) => ({ ...task, name: `${name}/tasks/${i}`, createTime })) },
  ];
  await measure('load', () => ask('POST', '/load', { version: 1, now, tasks: { queues } }));
  await measure('create one more', () => ask('POST', `/v2/${name}/tasks`, { task }), RUNS);
  await save(scene);
}

function fill(
  { count, ask, measure }: Scene,
  path: string,
  field: string,
  item: (index: number) => object,
): Promise<void> {
  return measure(`fill, ${BATCH} a call`, async () => {
    for (let done = 0; done < count; done += BATCH) {
      await (await ask('POST', path, { [field]: times(BATCH, (i) => item(done + i)) })).arrayBuffer();
    }
  });
}

async function save({ ask, measure }: Scene): Promise<ArrayBuffer> {
  let saved = new ArrayBuffer(0);
  await measure('save', async () => {
    saved = await (await ask('GET', '/save')).arrayBuffer();
  });
  return saved;
}
