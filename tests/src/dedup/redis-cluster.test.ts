import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { systemClock } from '#shared/core/clock.ts';
import { compose } from '#shared/core/compose.ts';
import { ack } from '#shared/core/outcome.ts';
import { claimed, claimStoreContract, request } from '#shared/contracts/dedup/store.ts';
import { dedup } from '#shared/dedup/dedup.ts';
import { redisClaims } from '#shared/dedup/redis/index.ts';
import { aContext, aMessage } from '#shared/fixtures/deliveries.ts';
import { type RunningCluster, startRedisCluster } from '../support/redis-cluster.ts';
import { recordKey } from '#shared/dedup/redis/records.ts';
import { needsRedis } from '../support/redis-server.ts';

const PREFIX = 'test:claims:';

describe(
  'dedup claims work across the masters of a Redis cluster and survive a slot migration',
  needsRedis,
  () => {
    claimStoreContract(
      'Redis in cluster mode',
      async () => {
        const server = await startRedisCluster();
        const cluster = server.connect();
        return {
          store: redisClaims(cluster, { prefix: PREFIX, callTimeout: '60s' }),
          pass: (ms) => pause(ms),
          plantUnrecognised: [
            {
              what: 'no expiry',
              plant: async (key) => void (await cluster.set(recordKey(PREFIX, key), '1cX 1 A 7')),
            },
            {
              what: 'another type',
              plant: async (key) => void (await cluster.hset(recordKey(PREFIX, key), 'a', 'b')),
            },
          ],
          close: async () => {
            cluster.disconnect();
            await server.close();
          },
        };
      },
      { hasLists: false },
    );

    describe('dedup claims work across the masters of a Redis cluster and survive a slot migration', () => {
      const withCluster = async (run: (server: RunningCluster) => Promise<void>): Promise<void> => {
        const server = await startRedisCluster();
        try {
          await run(server);
        } finally {
          await server.close();
        }
      };

      test('B44: deduplication works with keys spread over all three masters', () =>
        withCluster(async ({ ports, connect }) => {
          const cluster = connect();
          try {
            const store = redisClaims(cluster, { prefix: PREFIX, callTimeout: '60s' });
            const deliver = compose(async () => ack(), [dedup(store)]);
            const messages = Array.from({ length: 60 }, (_, index) => aMessage(String(index)));
            const context = aContext(systemClock());
            for (const expected of ['handled', 'duplicate']) {
              const outcomes = await Promise.all(messages.map((message) => deliver(message, context)));
              assert.ok(outcomes.every((outcome) => outcome.kind === 'ack' && outcome.reason === expected));
            }
            const sizes = await Promise.all(ports.map(async (port) => sizeOf(port)));
            assert.equal(
              sizes.reduce((sum, size) => sum + size),
              60,
            );
            assert.ok(
              sizes.every((size) => size > 0),
              `${sizes.join(', ')} keys`,
            );
          } finally {
            cluster.disconnect();
          }
        }));

      test('B44: a claim survives the migration of its slot to another master', () =>
        withCluster(async ({ ports, connect }) => {
          const cluster = connect();
          const nodes = ports.map((port) => new Redis(port, '127.0.0.1'));
          try {
            const store = redisClaims(cluster, { prefix: PREFIX, callTimeout: '60s' });
            const { held } = await claimed(store, request());
            const key = recordKey(PREFIX, held.request.key);
            const slot = String(await nodes[0]?.call('CLUSTER', 'KEYSLOT', key));
            const sizes = await Promise.all(nodes.map((node) => node.dbsize()));
            const [from, to] = [sizes.indexOf(1), (sizes.indexOf(1) + 1) % nodes.length];
            const ids = await Promise.all(
              nodes.map(async (node) => String(await node.call('CLUSTER', 'MYID'))),
            );
            const tell = (node: number, ...words: (string | undefined)[]): Promise<unknown> =>
              nodes[node]!.call('CLUSTER', 'SETSLOT', slot, ...words.map(String));
            await tell(to, 'IMPORTING', ids[from]);
            await tell(from, 'MIGRATING', ids[to]);
            await nodes[from]!.migrate('127.0.0.1', ports[to]!, key, 0, 5_000);
            // During the migration, the old master redirects to the new master, which has not loaded the script yet.
            assert.equal((await store.claim(request({ key: held.request.key }))).kind, 'inProgress');
            for (const index of [to, from]) await tell(index, 'NODE', ids[to]);
            assert.equal(await store.complete(held), 'completed');
            assert.equal((await store.claim(request({ key: held.request.key }))).kind, 'duplicate');
          } finally {
            for (const node of nodes) node.disconnect();
            cluster.disconnect();
          }
        }));
    });
  },
);

async function sizeOf(port: number): Promise<number> {
  const node = new Redis(port, '127.0.0.1');
  const size = await node.dbsize();
  node.disconnect();
  return size;
}
