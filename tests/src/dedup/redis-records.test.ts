/** Tests the compact encoding of Redis records and the batching of calls. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { describe, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { codeOf } from '#shared/core/errors.ts';
import { hashOf } from '#shared/core/hash.ts';
import type { ClaimAnswer, ClaimStore } from '#shared/dedup/claim-store.ts';
import { claimed, claimStoreContract, request } from '#shared/contracts/dedup/store.ts';
import { redisClaims } from '#shared/dedup/redis/index.ts';
import { recordKey } from '#shared/dedup/redis/records.ts';
import { EXPIRED_CLAIM_RETENTION_MS } from '#shared/dedup/redis/scripts.ts';
import { needsRedis, startRedis } from '../support/redis-server.ts';

const PREFIX = 't:';
const hashed = (fields: Parameters<typeof request>[0] = {}) => {
  const asked = request(fields);
  return request({ ...asked, key: hashOf(asked.key), fingerprint: hashOf(asked.fingerprint) });
};

/**
 * Hashes `text` unless it is already a hash. The key and fingerprint of a claim that the store returned are already
 * hashes.
 */
const hashOnce = (text: string): string => (/^[\w-]{43}$/.test(text) ? text : hashOf(text));

/**
 * Hashes keys and fingerprints as the middleware does, and maps returned fingerprints back to the contract's short
 * names.
 */
function withHashes(inner: ClaimStore): ClaimStore {
  const known = new Map<string, string>();
  const names = (answer: ClaimAnswer): ClaimAnswer => {
    if (answer.kind !== 'duplicate' && answer.kind !== 'conflict') return answer;
    const [, name = answer.fingerprint] =
      [...known].find(([whole]) => whole.startsWith(answer.fingerprint)) ?? [];
    return { ...answer, fingerprint: name };
  };
  const hashRequest = (asked) => {
    const fingerprint = hashOnce(asked.fingerprint);
    known.set(fingerprint, asked.fingerprint);
    return { ...asked, key: hashOnce(asked.key), fingerprint };
  };
  return {
    ...inner,
    claim: async (asked) => names(await inner.claim(hashRequest(asked))),
    lists: {
      ...inner.lists,
      claim: async (requests) => (await inner.lists.claim(requests.map(hashRequest))).map(names),
    },
  };
}

async function withStore(run: (redis: Redis, store: ClaimStore) => Promise<void>): Promise<void> {
  const server = await startRedis();
  const redis = new Redis(server.port, '127.0.0.1');
  redis.on('error', () => {});
  try {
    await run(redis, redisClaims(redis, { prefix: PREFIX, callTimeout: '60s' }));
  } finally {
    redis.disconnect();
    await server.close();
  }
}

describe(
  'the Redis store reads current and older claim records, and leaves unknown records unchanged',
  needsRedis,
  () => {
    claimStoreContract('Redis, with hashes as the middleware makes them', async () => {
      const server = await startRedis();
      const redis = new Redis(server.port, '127.0.0.1');
      redis.on('error', () => {});
      return {
        store: withHashes(redisClaims(redis, { prefix: PREFIX, callTimeout: '60s' })),
        pass: (ms) => pause(ms),
        close: async () => {
          redis.disconnect();
          await server.close();
        },
      };
    });

    describe('the Redis store reads current and older claim records, and leaves unknown records unchanged', () => {
      for (const [what, messageId, bytes] of [
        ['a typical Pub/Sub number', '11893021884321456', 21],
        ['a short number', '7', 21],
        ['the largest 19-digit number', '9999999999999999999', 21],
        ['a number with inner zeros', '1000000000000000001', 21],
        ['a UUID', '0a1b2c3d-0000-4e5f-8000-00000000000f', 28],
        ['an uppercase UUID', '0A1B2C3D-0000-4E5F-8000-00000000000F', 48],
        ['a number with a leading zero', '017', 15],
        ['a 20-digit number', '12345678901234567890', 32],
        ['an arbitrary string', 'a b\nc ł', 20],
        ['empty', '', 12],
      ] as const) {
        test(`a message ID that is ${what} round-trips through a record of ${bytes} bytes`, () =>
          withStore(async (redis, store) => {
            const first = hashed({ messageId });
            assert.equal(await store.complete((await claimed(store, first)).held), 'completed');
            assert.equal(await redis.strlen(recordKey(PREFIX, first.key)), bytes);
            const { fingerprint } = first;
            const again = await store.claim({ ...first, owner: 'another' });
            assert.deepEqual(again, { kind: 'duplicate', fingerprint, messageId });
            const other = await store.claim({ ...first, owner: 'another', fingerprint: hashOf('other') });
            assert.ok(other.kind === 'conflict' && other.messageId === messageId);
            assert.equal(other.fingerprint, fingerprint.slice(0, 12));
          }));
      }

      test("completing a key twice succeeds for the same claim, but returns 'stolen' for an older claim", () =>
        withStore(async (redis, store) => {
          const asked = hashed({ messageId: randomUUID() });
          const first = await claimed(store, asked);
          await redis.pexpire(recordKey(PREFIX, asked.key), EXPIRED_CLAIM_RETENTION_MS - 1);
          const second = await claimed(store, { ...asked, owner: 'another' });
          assert.equal(await store.complete(second.held), 'completed');
          assert.equal(await store.complete(second.held), 'completed');
          assert.equal(await store.complete(first.held), 'stolen');
        }));

      test('a completed record in text format 1 or 2 identifies a duplicate', () =>
        withStore(async (redis, store) => {
          for (const prefix of ['1d', '2d']) {
            const asked = request({ fingerprint: 'A' });
            await redis.set(recordKey(PREFIX, asked.key), `${prefix}X 17 A a 7`, 'PX', 60_000);
            assert.deepEqual(await store.claim(asked), {
              kind: 'duplicate',
              fingerprint: 'A',
              messageId: 'a 7',
            });
          }
        }));

      test('a record with an unknown prefix is unrecognised and is not changed', () =>
        withStore(async (redis, store) => {
          for (const value of ['1cX 17 A 7', '3dX 17 A a 7']) {
            const asked = hashed();
            await redis.set(recordKey(PREFIX, asked.key), value, 'PX', EXPIRED_CLAIM_RETENTION_MS + 60_000);
            assert.equal((await store.claim(asked)).kind, 'unrecognised');
            assert.equal(await redis.get(recordKey(PREFIX, asked.key)), value);
          }
        }));

      test('a value that only resembles a binary claim record is reported as unrecognised', () =>
        withStore(async (redis, store) => {
          for (const value of [
            '\u0001short',
            '\u0002'.padEnd(27, 'x'),
            '\u0004'.padEnd(28, 'x'),
            '3'.repeat(28),
          ]) {
            const asked = hashed();
            await redis.set(recordKey(PREFIX, asked.key), value, 'PX', 60_000);
            assert.equal((await store.claim(asked)).kind, 'unrecognised', JSON.stringify(value));
          }
        }));

      test('calls in one event loop turn are batched, and each gets its own result', () =>
        withStore(async (redis, store) => {
          const asked = Array.from({ length: 70 }, () => hashed());
          await store.claim(hashed());
          const [busy, done] = [asked[3] ?? hashed(), asked[40] ?? hashed()];
          await claimed(store, { ...busy, owner: 'another' });
          await store.complete((await claimed(store, { ...done, owner: 'another' })).held);
          await redis.config('RESETSTAT');
          const answers = await Promise.all(asked.map((one) => store.claim(one)));
          assert.match(await redis.info('commandstats'), /cmdstat_evalsha:calls=3,/);
          assert.deepEqual([answers[3]?.kind, answers[40]?.kind], ['inProgress', 'duplicate']);
          assert.equal(answers.filter(({ kind }) => kind === 'claimed').length, 68);
          const held = answers.flatMap((answer) => (answer.kind === 'claimed' ? [answer.held] : []));
          const completed = await Promise.all(held.map((one) => store.complete(one)));
          assert.ok(completed.every((answer) => answer === 'completed'));
          const again = await Promise.all(asked.map((one) => store.claim({ ...one, owner: 'third' })));
          for (const [index, answer] of again.entries()) {
            if (index === 3) continue;
            assert.ok(answer.kind === 'duplicate', `${index} is ${answer.kind}`);
            // Each record has its own message ID, including the record that another owner completed.
            assert.equal(answer.messageId, asked[index]?.messageId);
          }
        }));

      test('the Redis store stops batching calls after a CROSSSLOT error', () =>
        withStore(async (redis, store) => {
          await store.claim(hashed());
          let refused = 0;
          // Simulates a Redis cluster behind a proxy, which rejects a script with several keys with a CROSSSLOT error.
          const proxied = new Proxy(redis, {
            get(target, name) {
              if (name !== 'evalsha') return Reflect.get(target, name, target) as unknown;
              return (sha: string, keys: number, ...rest: string[]) => {
                if (keys === 1) return target.evalsha(sha, keys, ...rest);
                refused += 1;
                const error = new Error("CROSSSLOT Keys in request don't hash to the same slot");
                error.name = 'ReplyError';
                return Promise.reject(error);
              };
            },
          });
          const behind = redisClaims(proxied, { prefix: PREFIX });
          for (let time = 0; time < 2; time += 1) {
            const answers = await Promise.all(Array.from({ length: 5 }, () => behind.claim(hashed())));
            assert.ok(answers.every(({ kind }) => kind === 'claimed'));
          }
          assert.equal(refused, 1);
          assert.equal(behind.lists, undefined);

          // A list that reveals the cluster must not be granted, because it could not be completed.
          const [unaware, requests] = [redisClaims(proxied, { prefix: PREFIX }), [hashed(), hashed()]];
          const withdrawn = { kind: 'inProgress', remainingMs: 0 };
          assert.deepEqual(await unaware.lists.claim(requests), [withdrawn, withdrawn]);
          assert.equal(unaware.lists, undefined);
          for (const { key } of requests) await claimed(unaware, request({ key }));
        }));

      test('a failed batch rejects each call with a separate error object', () =>
        withStore(async (redis, store) => {
          await redis.config('SET', 'maxmemory', '1');
          const results = await Promise.allSettled([store.claim(hashed()), store.claim(hashed())]);
          const reasons = results.map((result) => (result.status === 'rejected' ? result.reason : undefined));
          assert.deepEqual(reasons.map(codeOf), ['STORE_UNAVAILABLE', 'STORE_UNAVAILABLE']);
          assert.notEqual(reasons[0], reasons[1]);
        }));
    });
  },
);
