/** Contracts and rules of sagas in each real Postgres that the machine has, and the contracts through PgBouncer. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { choreographyContract } from '../../../shared/src/contracts/sagas/choreography.ts';
import { sagaStoreContract } from '../../../shared/src/contracts/sagas/store.ts';
import { instanceId } from '../../../shared/src/sagas/instance.ts';
import { stepRecordsContract } from '../../../shared/src/contracts/sagas/records.ts';
import { sagaRules } from '../../../shared/src/contracts/sagas/rules.ts';
import { stepRecordId } from '../../../shared/src/sagas/step-records.ts';
import { aRecord, anEnded, anInstance, inTransaction } from '../../../shared/src/fixtures/saga-samples.ts';
import { pgbouncerProgram, startPgbouncer } from '../servers/pgbouncer.ts';
import { postgresBinaries, startPostgres } from '../servers/postgres-server.ts';
import { type PostgresGround, postgresGround } from './postgres-ground.ts';

const binaries = postgresBinaries();
if (binaries.length === 0) test('sagas in Postgres', { skip: 'no postgres on this machine' }, () => {});

/** One server for the suites of a name, which run one after the other. */
function sharing(suites: number, open: () => Promise<PostgresGround>): () => Promise<PostgresGround> {
  let left = suites;
  let opened: Promise<PostgresGround> | undefined;
  return async () => {
    const own = await (opened ??= open());
    return { ...own, close: async () => ((left -= 1) === 0 ? own.close() : undefined) };
  };
}

function contracts(name: string, open: () => Promise<PostgresGround>): void {
  sagaStoreContract(name, async () => {
    const ground = await open();
    return {
      ...ground,
      async plantUnrecognised(ref) {
        await ground.own.pool.query(
          `insert into sagas.saga (id, consumer, saga, saga_id, state, version, started_ms, instance, written_ms, by_state)
            values ($1, '', '', '', 'running', 1, 0, '{"state":"mine"}', 0, '')`,
          [instanceId(ref)],
        );
      },
    };
  });
  stepRecordsContract(name, async () => {
    const ground = await open();
    return {
      ...ground,
      async plantUnrecognised(ref) {
        await ground.own.pool.query(
          `insert into sagas.saga_step (id, v, consumer, saga, saga_id, step, state, reply, written_ms, expires_ms)
            values ($1, 2, '', '', '', '', 'done', '', 0, 0)`,
          [stepRecordId(ref)],
        );
      },
    };
  });
}

for (const [index, binary] of binaries.entries()) {
  const name = `Postgres ${binary.name}`;
  const open = sharing(index === 0 ? 4 : 2, async () => {
    const server = await startPostgres(binary);
    return postgresGround(server.config, () => server.close());
  });
  contracts(name, open);
  if (index > 0) continue;
  sagaRules(`in ${name}`, open);
  choreographyContract(`in ${name}`, open);
}

const [first] = binaries;
const program = pgbouncerProgram();
if (first === undefined || program === undefined) {
  test('sagas through PgBouncer', { skip: 'no postgres or no pgbouncer on this machine' }, () => {});
} else {
  const open = sharing(2, async () => {
    const server = await startPostgres(first);
    const pooler = await startPgbouncer(program, server, 6);
    return postgresGround(pooler.config, async () => {
      await pooler.close();
      await server.close();
    });
  });
  contracts(`Postgres ${first.name} behind PgBouncer in transaction mode`, open);
}

if (first !== undefined) {
  test('what has expired is deleted: ended instances and records, and nothing that is open', async (t) => {
    const server = await startPostgres(first);
    const ground = await postgresGround(server.config, () => server.close());
    t.after(ground.close);
    const { store, records, inbox, pass } = ground;
    const [open, ended, record] = [anInstance(), anEnded('completed', { atMs: ground.now() }), aRecord()];
    await inTransaction(inbox, async (transaction) => {
      store.writeIn(transaction, open);
      store.writeIn(transaction, ended);
      records.writeIn(transaction, record);
    });
    assert.equal(await store.tidy(), 0);
    await pass(91 * 86_400_000);
    assert.equal(await store.deleteExpired(), 1);
    assert.equal(await records.change(record.ref, (found) => ({ answer: found })), undefined);
    await pass(10 * 86_400_000);
    assert.equal(await store.tidy(), 1);
    assert.equal((await store.read(ended.ref)).instance, undefined);
    assert.deepEqual((await store.read(open.ref)).instance, open);
  });

  test('a store without its tables says so, and touches nothing', async (t) => {
    const server = await startPostgres(first);
    const ground = await postgresGround(server.config, () => server.close());
    t.after(ground.close);
    await ground.own.pool.query('delete from sagas.saga_version');
    await assert.rejects(ground.store.read(anInstance().ref), { code: 'STORE_NOT_MIGRATED' });
    await assert.rejects(
      ground.records.change(aRecord().ref, () => ({ answer: 1 })),
      {
        code: 'STORE_NOT_MIGRATED',
      },
    );
  });
}
