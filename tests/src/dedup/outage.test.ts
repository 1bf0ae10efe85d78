import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { Firestore } from '@google-cloud/firestore';
import { Redis } from 'ioredis';
import { createFaults, freePort, startFirestore, systemClock } from 'pubsub-guarantees-emulator';
import { firestoreClaims } from '#shared/dedup/firestore/index.ts';
import { redisClaims } from '#shared/dedup/redis/index.ts';
import { type LoadResult, loadThroughOutage, type Outage } from './outage.ts';
import { needsRedis, startRedis } from '../support/redis-server.ts';

// Without this, the client probes for Google's metadata server and logs a warning.
process.env['METADATA_SERVER_DETECTION'] ??= 'none';

type Policy = 'retry' | 'process';

/**
 * Provides an outage that kills a real Redis process. Redis has no persistence here, so the records of completed
 * messages are lost too.
 */
async function withRedis(run: (outage: Outage) => Promise<void>): Promise<void> {
  const port = await freePort();
  let server = await startRedis(port);
  const redis = new Redis(port, '127.0.0.1', { retryStrategy: () => 50 }).on('error', () => {});
  try {
    await run({
      store: redisClaims(redis, { callTimeout: '300ms' }),
      patient: redisClaims(redis, { callTimeout: '60s' }),
      takeDown: () => server.close(),
      bringUp: async () => void (server = await startRedis(port)),
    });
  } finally {
    redis.disconnect();
    await server.close();
  }
}

/** Makes the local stack's Firestore unreachable with a fault. It recovers with all of its data. */
async function withFirestore(run: (outage: Outage) => Promise<void>): Promise<void> {
  const faults = createFaults();
  const server = await startFirestore({ clock: systemClock(), faults });
  const [host = '', port] = server.address.split(':');
  const firestore = new Firestore({ projectId: 'demo-project', host, port: Number(port), ssl: false });
  try {
    let up = Promise.resolve();
    await run({
      store: firestoreClaims(firestore, { callTimeout: '1s' }),
      patient: firestoreClaims(firestore, { callTimeout: '60s' }),
      async takeDown() {
        await faults.restart('firestore', { state: 'kept', downMs: DOWN_MS });
        up = pause(DOWN_MS);
        // Also fails every call, because on a busy machine the port may reopen before the test ends the outage.
        const action = { type: 'fail', code: 'UNAVAILABLE' };
        faults.set({ rules: [{ service: 'firestore', method: '*', action }] });
      },
      bringUp: () => up.then(() => faults.set({ rules: [] })),
    });
  } finally {
    await firestore.terminate();
    await server.close();
  }
}

/**
 * How long Firestore's port stays closed. On an idle machine, this is longer than the outage that `loadThroughOutage`
 * waits for.
 */
const DOWN_MS = 2_000;

function check(policy: Policy, result: LoadResult, keepsRecords: boolean): void {
  const { messages, acked, ackedUnworked, whileDown, ackedWhileDown, again, andAgain } = result;
  const { markedBefore, unansweredBefore } = result;
  assert.deepEqual(
    [acked, ackedUnworked],
    [messages, 0],
    'nothing is lost, and nothing acked without its work',
  );
  assert.ok(
    markedBefore <= unansweredBefore,
    `${markedBefore} runs are marked while the store is there, which left ${unansweredBefore} claims without an answer`,
  );
  assert.equal(whileDown.unmarked, 0, 'no run begins without a claim or a mark');
  if (policy === 'retry') {
    assert.deepEqual([whileDown.marked, ackedWhileDown], [0, 0], 'without the store nothing is done');
    if (keepsRecords)
      assert.ok(
        again.every((kind) => kind === 'duplicate'),
        'every record is there',
      );
  } else {
    assert.ok(whileDown.marked > 0 && ackedWhileDown > 0, 'work goes on without the store');
  }
  assert.ok(
    again.every((kind) => kind === 'handled' || kind === 'duplicate'),
    again.join(' '),
  );
  assert.ok(
    andAgain.every((kind) => kind === 'duplicate'),
    'with the store the guarantee is back',
  );
}

// The tests run concurrently, because they mostly wait for servers and leases.
describe('dedup loses no message if its store goes down and recovers under load', {
  concurrency: true,
}, () => {
  for (const policy of ['retry', 'process'] as const) {
    test(`a Firestore outage loses no message with onStoreUnavailable set to ${policy}`, (t) =>
      withFirestore(async (outage) => {
        const result = await loadThroughOutage(outage, policy);
        t.diagnostic(JSON.stringify({ ...result, again: undefined, andAgain: undefined }));
        check(policy, result, true);
      }));

    const name = `B36: a Redis that is killed and started again, policy ${policy}`;
    test(name, needsRedis, (t) =>
      withRedis(async (outage) => {
        const result = await loadThroughOutage(outage, policy);
        t.diagnostic(JSON.stringify({ ...result, again: undefined, andAgain: undefined }));
        check(policy, result, false);
      }),
    );
  }
});
