/** Tests Desk's lookup against records written by the real claim stores in Firestore, Redis and Postgres. */
import assert from 'node:assert/strict';
import { after, test, type TestContext } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { Redis } from 'ioredis';
import { startStack } from 'pubsub-guarantees-emulator';
import { systemClock } from '#shared/core/clock.ts';
import type { ClaimStore } from '#shared/dedup/claim-store.ts';
import { firestoreClaims } from '#shared/dedup/firestore/index.ts';
import { identify } from '#shared/dedup/identity.ts';
import { redisClaims } from '#shared/dedup/redis/index.ts';
import { parseDescription } from '#shared/desk/core/description.ts';
import { diagnose } from '#shared/desk/diagnosis/doctor.ts';
import { lookUp } from '#shared/desk/diagnosis/lookup.ts';
import { openDesk } from '#shared/desk/firestore.ts';
import type { Message } from '#shared/core/message.ts';
import { claimsDatabase } from '../dedup/postgres-claims.ts';
import { hasRedisServer, startRedis } from '../support/redis-server.ts';
import { postgresBinaries, startPostgres } from '../support/postgres-server.ts';

const stack = await startStack({ services: ['firestore', 'pubsub'] });
after(() => stack.close());
const { firestore: host, pubsub, project } = stack.addresses;
Object.assign(process.env, {
  FIRESTORE_EMULATOR_HOST: host,
  PUBSUB_EMULATOR_HOST: pubsub,
  METADATA_SERVER_DETECTION: 'none',
});

const LEASE_MS = 600_000;
const RETENTION_MS = 8 * 86_400_000;
/**
 * A clock that makes every timeout 20 times longer. These tests do not cover timeouts, and a busy machine could exceed
 * them.
 */
const clock = { ...systemClock(), after: (ms: number, run: () => void) => systemClock().after(ms * 20, run) };

function deskOver(t: TestContext, store: string, secrets: object = {}, deskClock = clock) {
  const environment = {
    DEDUP_STORE: store,
    SOURCE_SUBSCRIPTION: 'orders',
    TARGET_TOPIC: 'out',
    DEAD_LETTER_TOPIC: 'dead',
  };
  const file = { version: 1, project, functions: [{ kind: 'dedup', sourceTopic: 'orders', environment }] };
  const desk = openDesk(parseDescription(JSON.stringify(file)), {
    environment: { FIRESTORE_EMULATOR_HOST: host, PUBSUB_EMULATOR_HOST: pubsub, ...secrets },
    clock: deskClock,
  });
  t.after(desk.close);
  return desk;
}

/**
 * Takes a claim through each of its states, and checks the lookup result each time. `ended` is the expected state after
 * the record's retention period.
 */
async function followLife(
  desk: ReturnType<typeof openDesk>,
  claims: ClaimStore,
  pass: (ms: number) => Promise<unknown>,
  ended = 'expired',
) {
  for (const question of [{ dedupId: 'order-1' }, { messageId: '12345678901234567' }]) {
    const attributes = question.dedupId === undefined ? {} : { dedupId: question.dedupId };
    const message: Message = {
      publishTime: new Date(),
      id: '12345678901234567',
      data: Buffer.from('pay'),
      attributes,
    };
    const { key, fingerprint } = identify(message, {
      consumer: 'dedup',
      source: `projects/${project}/subscriptions/orders`,
    });
    const answer = async () => (await lookUp(desk, question)).answers[0]!;
    const claim = async (owner: string) => {
      const claimed = await claims.claim({
        key,
        fingerprint,
        owner,
        messageId: message.id,
        leaseMs: LEASE_MS,
        retentionMs: RETENTION_MS,
        mayTakeOver: true,
      });
      assert.ok(claimed.kind === 'claimed');
      return claimed;
    };
    assert.equal((await answer()).state, 'no record');
    await claims.release((await claim('failed')).held);
    assert.equal((await answer()).state, 'no record');
    const { fencingToken } = await claim('died');
    assert.partialDeepStrictEqual(await answer(), { state: 'in progress', owner: 'died', fencingToken });
    await pass(LEASE_MS + 1);
    assert.equal((await answer()).state, 'interrupted');
    await claims.complete((await claim('last')).held);
    await pass(RETENTION_MS - LEASE_MS);
    const { state, messageId, countsUntil = '' } = await answer();
    assert.deepEqual([state, messageId], ['done', message.id]);
    assert.ok(Date.parse(countsUntil) < Date.now() + 2 * LEASE_MS, countsUntil);
    await pass(LEASE_MS + 1);
    assert.equal((await answer()).state, ended);
  }
}

/**
 * Asserts that the doctor skips the store's checks, instead of reporting an outage, if the store denies Desk's account.
 */
async function assertSkipped(desk: ReturnType<typeof deskOver>): Promise<void> {
  const cloud = { read: async () => undefined, series: async () => [] };
  const { findings } = await diagnose({ ...desk, cloud });
  const ofStore = findings.filter(({ check }) => /^(claims|redis)\./.test(check));
  assert.deepEqual(
    new Set(ofStore.map(({ status }) => status)),
    new Set(['skipped']),
    JSON.stringify(ofStore),
  );
}

test('lookup reports each state of a claim in Firestore', async (t) => {
  const firestore = new Firestore({ projectId: project });
  t.after(() => firestore.terminate());
  await followLife(deskOver(t, 'firestore'), firestoreClaims(firestore, { clock }), stack.clock.advance);
});

test('lookup reports each state of a packed claim record in Redis', {
  skip: !hasRedisServer() && 'no redis-server',
}, async (t) => {
  const { port, close } = await startRedis();
  const redis = new Redis(port, '127.0.0.1');
  const desk = deskOver(t, 'redis', { REDIS_URL: `redis://127.0.0.1:${port}` });
  t.after(() => redis.disconnect());
  t.after(close);
  const pass = async (ms: number) => {
    for (const key of await redis.keys('*')) await redis.pexpire(key, (await redis.pttl(key)) - ms);
  };
  await followLife(desk, redisClaims(redis, { clock }), pass, 'no record');

  await redis.acl('SETUSER', 'stranger', 'on', 'nopass', '+@connection', '+info');
  await assertSkipped(deskOver(t, 'redis', { REDIS_URL: `redis://stranger:any@127.0.0.1:${port}` }));
});

test('lookup reports each state of a claim in Postgres', {
  skip: postgresBinaries().length === 0 && 'no Postgres',
}, async (t) => {
  const { config, close } = await startPostgres(postgresBinaries()[0]!);
  const url = `postgresql://${config.user}@${config.host}:${config.port}/${config.database}`;
  const desk = deskOver(t, 'postgres', { POSTGRES_URL: url });
  const database = await claimsDatabase(config, close);
  t.after(database.close);
  await followLife(desk, database.open({ clock }), database.pass);

  // The clock of `dev` can move, but that of Postgres cannot.
  const movedClock = { ...clock, now: () => clock.now() + 20 * 86_400_000 };
  const movedDesk = deskOver(t, 'postgres', { POSTGRES_URL: url }, movedClock);
  const readExpiryMs = async (each: typeof desk) =>
    Date.parse((await lookUp(each, { dedupId: 'order-1' })).answers[0]!.countsUntil!);
  assert.ok(Math.abs((await readExpiryMs(movedDesk)) - (await readExpiryMs(desk))) < 60_000);

  await database.pool.query('create role stranger login');
  await assertSkipped(
    deskOver(t, 'postgres', { POSTGRES_URL: url.replace(`//${config.user}`, '//stranger') }),
  );
});

test('lookup returns unknown for an unreachable store, and rejects an invalid query', async (t) => {
  const desk = deskOver(t, 'redis');
  const { state, text } = (await lookUp(desk, { dedupId: 'a' })).answers[0]!;
  assert.match(`${state} ${text}`, /^unknown .*REDIS_URL/);
  await assert.rejects(
    lookUp(desk, { dedupId: 'a', messageId: 'b' }),
    /is dedupId and messageId\. Expected: one of/,
  );
  await assert.rejects(lookUp(desk, { sequenceKey: 'a' }), /number is missing/);
  await assert.rejects(lookUp(desk, { dedupId: 'a', consumer: 'other' }), /Expected: dedup/);
});
