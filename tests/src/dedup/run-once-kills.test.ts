import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { startProxy, type TcpProxy } from '../support/proxy.ts';
import { CLAIM_SERVERS, type Server } from './claim-servers.ts';
import { type Run, type Settled, startWorker, type Work, type Worker } from './run-once-workers.ts';

// Without this, the clients probe for Google's metadata server and log a warning.
process.env['METADATA_SERVER_DETECTION'] ??= 'none';

const LEASE_MS = 2_000;
/** A busy machine can cause any of these rejections, so a caller retries them as a trigger would. */
const TRANSIENT_CODES = new Set<unknown>(['IN_PROGRESS_ELSEWHERE', 'STORE_UNAVAILABLE', 'LEASE_LOST']);
const MAX_DELIVERIES = 60;

/** Repeats a call until it starts the work or finds the key done. */
async function deliver(worker: Worker, key: string, work?: Work): Promise<Settled> {
  for (let delivery = 1; ; delivery += 1) {
    const settled = await worker.call(key, work);
    const { result, run, isKeyDone } = settled;
    if (typeof result === 'boolean') {
      assert.ok(isKeyDone, `${key} is lost: a call resolved before any work had succeeded`);
      assert.equal(result, run !== undefined, 'a call resolves with true only if it ran the work');
    }
    if (run !== undefined || !TRANSIENT_CODES.has(result)) return settled;
    assert.ok(delivery < MAX_DELIVERIES, `${key} is still rejected with ${result}`);
  }
}

/** Resolves when the work has begun. The work lasts until `finish` is called. */
async function hold(worker: Worker, key: string): Promise<Readonly<{ finish(): Promise<Settled> }>> {
  const [begun, finished] = [Promise.withResolvers<undefined>(), Promise.withResolvers<void>()];
  const settled = deliver(worker, key, () => {
    begun.resolve(undefined);
    return finished.promise;
  });
  assert.equal(await Promise.race([begun.promise, settled]), undefined, 'the work did not begin');
  return {
    finish() {
      finished.resolve();
      return settled;
    },
  };
}

// The stores run concurrently, because their tests mostly wait for leases and timeouts.
describe('runOnce in two processes', { concurrency: true }, () => {
  for (const { name, skip, start } of CLAIM_SERVERS) {
    describe(`with ${name}`, { skip, concurrency: false }, () => {
      const runs: Run[] = [];
      let server: Server;
      /** Only the first process connects through the proxy. */
      let proxy: TcpProxy;
      let first: Worker;
      let second: Worker;
      const startAt = (port: number) => startWorker({ store: server.at(port), leaseMs: LEASE_MS }, runs);
      const runsOf = (key: string) => runs.filter((run) => run.key === key);

      /** Redelivers the key until it is a duplicate, and checks that every repeat had a reason. */
      async function assertDoneOnce(key: string): Promise<void> {
        for (let delivery = 1; (await deliver(second, key)).result !== false; delivery += 1)
          assert.ok(delivery < 5, `${key} is never recorded`);
        const cleanRuns = runsOf(key).filter(({ mishaps }) => mishaps.size === 0);
        assert.ok(cleanRuns.length <= 1, `${key} ran ${cleanRuns.length} times without a reason`);
      }

      before(async () => {
        server = await start();
        proxy = await startProxy(server.port);
        await Promise.all([
          startAt(proxy.port).then((worker) => (first = worker)),
          startAt(server.port).then((worker) => (second = worker)),
        ]);
      });
      after(async () => {
        await Promise.all([first?.kill(), second?.kill()]);
        await proxy?.close();
        await server?.close();
      });

      test('concurrent copies of a key run its work once', async () => {
        const keys = Array.from({ length: 10 }, (_, index) => `copied ${index}`);
        const copies = keys.flatMap((key) => [first, second, first, second].map((to) => deliver(to, key)));
        for (const { result } of await Promise.all(copies)) assert.equal(typeof result, 'boolean');
        for (const key of keys) await assertDoneOnce(key);
      });

      test('work that throws runs again in the other process', async () => {
        const { result } = await deliver(first, 'thrown', () => Promise.reject(new Error('failed')));
        assert.equal(result, 'rethrown');
        assert.equal((await deliver(second, 'thrown')).result, true);
        await assertDoneOnce('thrown');
      });

      test('work that outlasts three leases keeps its copies out', async () => {
        // A busy machine can cost a run its lease. Without renewals, every attempt would lose it.
        for (let attempt = 1; attempt <= 5; attempt += 1) {
          const key = `long ${attempt}`;
          const held = await hold(first, key);
          const endsAt = performance.now() + 3 * LEASE_MS;
          const results = new Set<Settled['result']>();
          await until(async () => {
            results.add((await second.call(key)).result);
            return performance.now() > endsAt;
          });
          const { result, run } = await held.finish();
          assert.equal(result, true);
          await assertDoneOnce(key);
          if (run?.mishaps.size !== 0) continue;
          results.delete('STORE_UNAVAILABLE');
          assert.deepEqual([...results], ['IN_PROGRESS_ELSEWHERE']);
          return;
        }
        assert.fail('no run kept its lease');
      });

      test('a suspended process loses its lease to a copy, and still resolves with true', async () => {
        const held = await hold(first, 'suspended');
        first.signal('SIGSTOP');
        const copy = await deliver(second, 'suspended').finally(() => first.signal('SIGCONT'));
        assert.equal(copy.result, true);
        const { result, run } = await held.finish();
        assert.equal(result, true);
        assert.ok(run?.mishaps.has('lost its lease'));
        await assertDoneOnce('suspended');
      });

      test('work that is killed with SIGKILL runs again in the other process', async () => {
        const held = await hold(first, 'killed');
        await first.kill();
        const [copy] = await Promise.all([
          deliver(second, 'killed'),
          startAt(proxy.port).then((worker) => (first = worker)),
        ]);
        assert.equal((await held.finish()).result, 'killed');
        assert.equal(copy.result, true);
        await assertDoneOnce('killed');
      });

      // The outages come last, because the first process keeps its silent connections.
      test('an outage between the work and its record resolves with true and logs a warning', async (t) => {
        const held = await hold(first, 'unrecorded');
        t.after(proxy.cut());
        const { result, run } = await held.finish();
        assert.equal(result, true);
        assert.ok(run?.mishaps.has('unrecorded'));
        assert.equal((await deliver(second, 'unrecorded')).result, true);
        await assertDoneOnce('unrecorded');
      });

      test('an outage before the work rejects the call, and a later copy runs the work', async (t) => {
        t.after(proxy.cut());
        assert.equal((await first.call('unclaimed')).result, 'STORE_UNAVAILABLE');
        assert.deepEqual(runsOf('unclaimed'), []);
        assert.equal((await deliver(second, 'unclaimed')).result, true);
        await assertDoneOnce('unclaimed');
      });
    });
  }
});
