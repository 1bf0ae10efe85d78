/** Tests contention on a Firestore counter, with a client whose commits are aborted on demand. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, test } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { startFirestore } from 'pubsub-guarantees-emulator';
import { systemClock } from '#shared/core/clock.ts';
import { codeOf } from '#shared/core/errors.ts';
import type { CounterStore } from '#shared/sequence/counter-store.ts';
import { firestoreCounters } from '#shared/sequence/firestore.ts';
import { sequencer } from '#shared/sequence/sequencer.ts';

process.env['METADATA_SERVER_DETECTION'] ??= 'none';

let firestore: Firestore;
let close: () => Promise<void>;

before(async () => {
  const server = await startFirestore({ clock: systemClock() });
  const [host = '', port] = server.address.split(':');
  firestore = new Firestore({ projectId: 'test-project', host, port: Number(port), ssl: false });
  close = async () => {
    await firestore.terminate();
    await server.close();
  };
});
after(() => close());

/** The service and its emulators use different error messages, so only the error code may matter. */
const TEXTS = ['Too much contention on these documents', 'Aborted due to cross-transaction contention'];

type Refusal = Readonly<{
  code?: number;
  /**
   * Starting with this commit number, a commit is applied even though it reports a failure. This happens if the client
   * resends a request after a lost reply.
   */
  applied?: number;
  /** The reads to abort after the last failed commit: a single read, or the reads of a transaction. */
  blind?: 'read' | 'transaction';
}>;

/**
 * Fails the next `times` commits, by default with ABORTED. The returned function restores the client and returns the
 * request counts.
 */
function refusing(times: number, { code = 10, applied = Infinity, blind }: Refusal = {}) {
  type Call<First> = (first: First, ...rest: unknown[]) => Promise<unknown>;
  type Work = (transaction: object) => Promise<unknown>;
  type Client = { request: Call<string>; requestStream: Call<string>; runTransaction: Call<Work> };
  const client = firestore as unknown as Client;
  const { request, requestStream, runTransaction } = client;
  const aborted = () => Promise.reject(Object.assign(new Error('aborted'), { code: 10 }));
  let reads = 0;
  let [commits, transactions] = [0, 0];
  client.request = async (method, ...rest) => {
    if (method !== 'commit') return request.call(firestore, method, ...rest);
    commits += 1;
    const text = TEXTS[commits % TEXTS.length];
    if (commits <= times && commits >= applied) await request.call(firestore, method, ...rest);
    if (commits <= times) throw Object.assign(new Error(text), { code });
    return request.call(firestore, method, ...rest);
  };
  client.runTransaction = async (work, ...rest) => {
    transactions += 1;
    return blind === 'transaction' ? work({ get: aborted }) : runTransaction.call(firestore, work, ...rest);
  };
  client.requestStream = (method, ...rest) => {
    const isLost = blind === 'read' && commits === times && reads === 0;
    if (isLost) reads += 1;
    return isLost ? aborted() : requestStream.call(firestore, method, ...rest);
  };
  return (): Readonly<{ commits: number; transactions: number }> => {
    Object.assign(client, { request, requestStream, runTransaction });
    return { commits, transactions };
  };
}

let knowing: CounterStore | undefined;

/** Returns a counter store that has seen contention, because one of its transactions was aborted. */
async function besideOthers(): Promise<CounterStore> {
  if (knowing !== undefined) return knowing;
  knowing = firestoreCounters(firestore);
  const restore = refusing(1);
  await sequencer(knowing).next(randomUUID());
  assert.deepEqual(restore(), { commits: 2, transactions: 1 });
  return knowing;
}

test('B14: by default, the sequencer still returns a number after four aborted commits', async () => {
  const { next } = sequencer(firestoreCounters(firestore));
  const key = randomUUID();
  const restore = refusing(4);
  const { number } = await next(key);
  assert.deepEqual([restore().commits, number], [5, 1]);
});

test('B14: persistent contention fails every waiting caller with SEQUENCE_CONTENTION and uses no number', async () => {
  const { next } = sequencer(firestoreCounters(firestore, { maxAttempts: 2 }));
  const key = randomUUID();
  const restore = refusing(Infinity);
  const codes = await Promise.all([1, 2, 3].map(() => next(key).catch(codeOf)));
  restore();
  assert.deepEqual(
    codes,
    Array.from({ length: 3 }, () => 'SEQUENCE_CONTENTION'),
  );
  assert.equal((await next(key)).number, 1);
});

test('B14: the sequencer uses transactions as long as it has seen no contention', async () => {
  const { next } = sequencer(firestoreCounters(firestore));
  const key = randomUUID();
  const restore = refusing(0);
  assert.deepEqual([(await next(key)).number, (await next(key)).number], [1, 2]);
  assert.deepEqual(restore(), { commits: 2, transactions: 2 });
});

test('B14: after an aborted transaction, the sequencer switches to conditional writes', async () => {
  const { next } = sequencer(await besideOthers());
  const key = randomUUID();
  const restore = refusing(0);
  assert.deepEqual([(await next(key)).number, (await next(key)).number], [1, 2]);
  assert.deepEqual(restore(), { commits: 2, transactions: 0 });
});

test('B14: a conditional write is retried, and falls back to a transaction after ten conflicts', async () => {
  const { next } = sequencer(await besideOthers());
  const key = randomUUID();
  await next(key);
  const few = refusing(9, { code: 9 });
  assert.equal((await next(key)).number, 2);
  assert.deepEqual(few(), { commits: 10, transactions: 0 });
  const many = refusing(10, { code: 9 });
  assert.equal((await next(key)).number, 3);
  assert.deepEqual(many(), { commits: 11, transactions: 1 });
});

for (const code of [9, 10]) {
  test(`B3: a counter advances once if its write is applied but reported as gRPC error ${code}`, async () => {
    const { next } = sequencer(await besideOthers());
    const key = randomUUID();
    await next(key);
    const restore = refusing(1, { code, applied: 1 });
    assert.equal((await next(key)).number, 2);
    assert.deepEqual(restore(), { commits: 1, transactions: 0 });
    assert.equal((await next(key)).number, 3);
  });
}

for (const [blind, times, transactions] of [
  ['read', 1, 0],
  ['transaction', 10, 1],
] as const) {
  test(`B3: a counter advances once if its write seems to fail and the next ${blind} is aborted`, async () => {
    const { next } = sequencer(await besideOthers());
    const key = randomUUID();
    await next(key);
    const restore = refusing(times, { code: 9, applied: times, blind });
    // The write may have taken a number, so the same request is repeated instead of reporting contention.
    const number = await next(key).then(
      (numbered) => numbered.number,
      (error: unknown) => codeOf(error),
    );
    assert.deepEqual([number, restore()], [2, { commits: times, transactions }]);
    assert.equal((await next(key)).number, 3);
  });
}

test('B14: conditional writes and transactions share a counter without gaps', async () => {
  const alone = await besideOthers();
  const stores = [alone, alone, firestoreCounters(firestore)];
  const key = randomUUID();
  const lanes = stores.map(async (counters) => {
    const { next } = sequencer(counters);
    const numbers: number[] = [];
    for (let count = 0; count < 10; count += 1) numbers.push((await next(key)).number);
    return numbers;
  });
  const all = (await Promise.all(lanes)).flat().toSorted((left, right) => left - right);
  assert.deepEqual(
    all,
    Array.from({ length: 30 }, (_, index) => index + 1),
  );
});

test('no number is lost if a publisher in another language updates only the documented fields', async () => {
  const { next } = sequencer(firestoreCounters(firestore));
  const key = 'orders';
  const { number, epoch } = await next(key);
  // The document ID is the SHA-256 of "6:orders", as the wire contract specifies.
  const document = firestore.doc('pubsub-guarantees-counters/1rP9yQe773Zy6CVnlaSRDY5nkCyTcPh2iF6aSWknyTU');
  const taken = await firestore.runTransaction(async (transaction) => {
    const counter = await transaction.get(document);
    assert.ok(counter.exists, `the document of ${key} is ${document.path}`);
    transaction.update(document, { next: Number(counter.get('next')) + 1 });
    return [Number(counter.get('next')), counter.get('epoch')];
  });
  const { number: last } = await next(key);
  assert.deepEqual([number, taken, last], [1, [2, epoch], 3]);
});
