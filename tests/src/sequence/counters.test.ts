/**
 * Runs the counter contract in memory, on the local Firestore, and on the server in TEST_FIRESTORE_EMULATOR_HOST if it
 * is set.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, suite, test } from 'node:test';
import type { Firestore } from '@google-cloud/firestore';
import { freePort, startFirestore } from 'pubsub-guarantees-emulator';
import { systemClock } from '#shared/core/clock.ts';
import { codeOf } from '#shared/core/errors.ts';
import { countOperations } from '../support/firestore-client.ts';
import { clientOf, firestoreServers, type OpenedFirestore } from '../support/firestore-servers.ts';
import { counterContract } from '#shared/contracts/sequence/store.ts';
import { firestoreCounters } from '#shared/sequence/firestore.ts';
import { memoryCounters } from '#shared/sequence/memory.ts';
import { sequencer } from '#shared/sequence/sequencer.ts';

counterContract('memory', async () => ({ counters: memoryCounters(), close: async () => undefined }));

for (const [name, open] of firestoreServers('off')) {
  counterContract(name, async () => {
    const { firestore, close } = await open();
    return {
      counters: firestoreCounters(firestore, { collection: 'test-counters', maxAttempts: 20 }),
      close,
    };
  });

  suite(`counters on ${name} return consecutive numbers despite concurrent callers and lost replies`, () => {
    let opened: OpenedFirestore;
    before(async () => {
      opened = await open();
    });
    after(() => opened.close());

    test('20 concurrent callers get consecutive numbers from two transactions', async () => {
      const { next } = sequencer(firestoreCounters(opened.firestore));
      const counted = countOperations(opened.firestore);
      const key = randomUUID();
      const numbers = await Promise.all(Array.from({ length: 20 }, async () => (await next(key)).number));
      assert.deepEqual(
        numbers,
        Array.from({ length: 20 }, (_, index) => index + 1),
      );
      assert.deepEqual(counted(), { reads: 2, writes: 2 });
    });

    test("B3: no number is skipped if a commit's reply is lost and its retry is aborted", async () => {
      for (const lostRead of [false, true]) {
        const counters = firestoreCounters(opened.firestore, { maxAttempts: 2 });
        const { next } = sequencer(counters);
        const key = randomUUID();
        const restore = failing(opened.firestore, { lostRead });
        assert.equal((await next(key)).number, 1, `lostRead ${lostRead}`);
        restore();
        assert.equal((await next(key)).number, 2, `lostRead ${lostRead}`);
      }
    });
  });
}

test('a counter request fails with STORE_UNAVAILABLE while Firestore is down, and recovers afterwards', async () => {
  const port = await freePort();
  const firestore = clientOf(`127.0.0.1:${port}`);
  const running: Promise<unknown>[] = [];
  const run = firestore.runTransaction.bind(firestore);
  firestore.runTransaction = (...args) => {
    const transaction = run(...args);
    running.push(transaction);
    return transaction as never;
  };
  const request = { id: 'i', count: 1, epoch: 'e' };
  const short = { callTimeout: '300ms', transactionTimeout: '400ms' } as const;
  const taking = firestoreCounters(firestore, short).take('k', request);
  assert.equal(await taking.then(() => 'answered', codeOf), 'STORE_UNAVAILABLE');
  const server = await startFirestore({ port, clock: systemClock() });
  const patient = { callTimeout: '30s', transactionTimeout: '60s' } as const;
  await firestoreCounters(firestore, patient).take('other', request);
  // Closing the client while it still retries causes an unhandled rejection, so let its requests finish first.
  await Promise.allSettled(running);
  await firestore.terminate();
  await server.close();
});

test('firestoreCounters rejects an invalid callTimeout and names it in the error', async () => {
  const firestore = clientOf('127.0.0.1:1');
  assert.throws(() => firestoreCounters(firestore, { callTimeout: '1x' as never }), /callTimeout/);
  await firestore.terminate();
});

/** Loses the reply to the first commit, and aborts the next attempt at its read or at its commit. */
function failing(firestore: Firestore, { lostRead }: Readonly<{ lostRead: boolean }>): () => void {
  type Call = (method: string, ...rest: unknown[]) => Promise<unknown>;
  const client = firestore as unknown as Record<'request' | 'requestStream', Call>;
  const { request, requestStream } = client;
  const failure = (code: number): Error => Object.assign(new Error('made for a test'), { code });
  let commits = 0;
  let reads = 0;
  client.request = async (method, ...rest) => {
    if (method !== 'commit') return request.call(firestore, method, ...rest);
    commits += 1;
    if (commits === 2 && !lostRead) throw failure(10);
    const answer = await request.call(firestore, method, ...rest);
    if (commits === 1) throw failure(14);
    return answer;
  };
  client.requestStream = async (method, ...rest) => {
    reads += 1;
    if (reads === 2 && lostRead) throw failure(10);
    return requestStream.call(firestore, method, ...rest);
  };
  return () => void Object.assign(client, { request, requestStream });
}
