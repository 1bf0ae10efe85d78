/**
 * Stores saga instances and step records in Postgres, in the transactions of `postgresInbox`. They commit together with
 * the inbox record, the outgoing messages and the handler's own rows.
 *
 * Events for one instance run one at a time, and so do commands for one step. This is true even before the row exists.
 */
import type { WithDeleteExpired } from '../../postgres/cleanup.ts';
import { type Growth, pauseAfter } from '../../async/backoff.ts';
import { sleep } from '../../core/clock.ts';
import { PermanentError, storeUnavailable, TransientError } from '../../core/errors.ts';
import { commitAfter } from '../../postgres/begin.ts';
import { jsonOf, type PostgresPool } from '../../postgres/connection.ts';
import { migrateStore, type MigrateStoreOptions } from '../../postgres/migrations.ts';
import { asQueries, lockedIn, sendIn, statementIn } from '../../postgres/statements.ts';
import { asciiJson, storableText } from '../../postgres/text.ts';
import type { PostgresTransaction } from '../../postgres/transaction.ts';
import { dueMsOf, LAST } from '../../core/shards.ts';
import { instanceId, isEnded } from '../instance.ts';
import { type PostgresSagasOptions, sagaCalls } from './calls.ts';
import { instanceOf, recordOf, type StoredInstance, type StoredStep, VERSION } from './instances.ts';
import { SAGA_TABLES } from './tables.ts';
import { SAGA_TIMES, type SagaStore } from '../saga-store.ts';
import { dueRange, isListed, listRange, sortKeys } from '../sort-keys.ts';
import {
  STEP_RETENTION_MS,
  type StepRecord,
  stepRecordId,
  type StepRecords,
  type StepRef,
} from '../step-records.ts';

export type { WithDeleteExpired };
export type { PostgresSagasOptions } from './calls.ts';
export { postgresTraces } from './traces.ts';

/** The instance store that `postgresSagas` returns. */
export type PostgresSagas = SagaStore<PostgresTransaction> &
  Readonly<{
    /** Another name for `deleteExpired`. */
    tidy(): Promise<number>;
  }>;

/** Postgres indexes need no sharding. */
const SHARDS = 1;
/** Replaces `LAST`, which only a UTF-8 database can represent. Sort keys contain only ASCII characters below it. */
const LAST_ASCII = '~';
const PAUSES: Growth = { minMs: 20, maxMs: 1_000 };
/** The maximum attempts to change a step record under contention. */
const TRIES = 10;
/** A page ends after this many bytes of instances, so that it arrives within the call timeout. */
const MAX_PAGE_BYTES = 8_000_000;

/**
 * Creates or upgrades the tables for sagas, step records and traces. Several processes can call it at once. Rejects
 * with `STORE_UNAVAILABLE` if Postgres is unreachable.
 *
 * @example
 * await migrateSagas(new Pool(), { schema: 'sagas', grants: ['worker'] });
 */
export async function migrateSagas(pool: PostgresPool, options: MigrateStoreOptions = {}): Promise<void> {
  await migrateStore(pool, options, SAGA_TABLES);
}

const STORED = `json_build_object('id', t.id, 'v', t.v, 'writtenMs', t.written_ms, 'instance', t.instance)`;

/**
 * Creates an orchestrator's instance store in Postgres. It deletes instances 100 days after they end. You remain
 * responsible for closing the pool. Throws ConfigError for an invalid option.
 *
 * @example
 * const store = postgresSagas(pool, { projectId: 'shop' });
 * const rows = postgresOutbox(pool, { projectId: 'shop' });
 * const handle = inbox(postgresInbox(pool, { outbox: rows }), { publisher })(orchestrator(store, [placeOrder], { topic: 'saga' }));
 */
export function postgresSagas(
  pool: PostgresPool,
  options: PostgresSagasOptions = {},
): WithDeleteExpired<PostgresSagas> {
  const { schema, s, projectId, query, cleanup } = sagaCalls(pool, options);
  // Postgres evaluates a subquery once, so the value can bound an index scan.
  const now = `(select ${s}.saga_now_ms())`;

  return {
    ...(projectId !== undefined && { project: () => projectId }),
    shards: SHARDS,
    async readIn(tx, ref) {
      const id = instanceId(ref);
      const what = 'a saga';
      const text = `select json_build_object('nowMs', ${now}, 'stored', ${STORED})::text as answer
        from ${s}.saga t where t.id = $1`;
      type Found = Readonly<{ nowMs: number; stored: StoredInstance }>;
      const found = await lockedIn<Found>(tx, { what, text, id, scope: schema });
      if (found !== undefined) return { nowMs: found.nowMs, instance: instanceOf(found.stored) };
      const [row] = await statementIn(tx, what, `select ${now}::text as answer`, []);
      return { nowMs: jsonOf<number>(row, 'answer'), instance: undefined };
    },
    writeIn(tx, instance) {
      const { ref, state, version, startedAtMs, atMs } = instance;
      // The sweep reads the ID from its column, so an escaped ID would wake the wrong instance.
      if (ref.id.includes('\0')) {
        const problem = 'Attribute sagaId contains U+0000, which Postgres cannot store. Use another ID.';
        throw new PermanentError('INVALID_ATTRIBUTE', problem);
      }
      const { wake, byState } = sortKeys(instance, SHARDS);
      const text = `insert into ${s}.saga as t (id, v, consumer, saga, saga_id, state, version, started_ms, instance,
          written_ms, wake, by_state, expires_ms)
        values ($1, ${VERSION}, $2, $3, $4, $5, $6, $7::bigint, $8::json, ${now}, $9, $10, $11::bigint)
        on conflict (id) do update set v = excluded.v, state = excluded.state, version = excluded.version,
          started_ms = excluded.started_ms, instance = excluded.instance, written_ms = excluded.written_ms,
          wake = excluded.wake, by_state = excluded.by_state, expires_ms = excluded.expires_ms`;
      sendIn(tx, text, [
        instanceId(ref),
        ref.consumer,
        ref.saga,
        ref.id,
        state,
        version,
        Math.floor(startedAtMs),
        asciiJson(instance),
        wake,
        byState,
        isEnded(instance) ? Math.ceil(atMs + SAGA_TIMES.endedRetentionMs) : null,
      ]);
      cleanup.wrote();
    },
    async read(ref) {
      const text = `select json_build_object('nowMs', ${now}, 'stored', case when t.id is not null then ${STORED} end)::text
        as answer from (select 1) x left join ${s}.saga t on t.id = $1`;
      const [row] = await query('a saga', text, [instanceId(ref)]);
      const { nowMs, stored } = jsonOf<Readonly<{ nowMs: number; stored: StoredInstance | null }>>(
        row,
        'answer',
      );
      return { nowMs, instance: stored === null ? undefined : instanceOf(stored) };
    },
    async due(consumer, shard, graceMs, limit, after) {
      if (after === undefined) await cleanup.ifDue();
      // The range ends at the server's time, in the format of `sortedMs`.
      const { from } = dueRange(consumer, shard, 0);
      const text = `select json_build_object('saga', t.saga, 'id', t.saga_id, 'wake', t.wake)::text as answer
        from ${s}.saga t where t.wake >= $1 and t.wake < $1 || lpad((${now} - $2::bigint)::text, 16, '0') || $3
          and t.wake > $4 order by t.wake limit $5`;
      const values = [from, Math.ceil(graceMs), LAST_ASCII, after ?? '', limit];
      type Due = Readonly<{ saga: string; id: string; wake: string }>;
      const found = (await query('sagas to wake', text, values)).map((row) => jsonOf<Due>(row, 'answer'));
      const items = found.map(({ saga, id, wake }) => ({
        ref: { consumer, saga, id },
        wakeAtMs: dueMsOf(wake),
      }));
      const next = found.length === limit ? found.at(-1)?.wake : undefined;
      return { items, ...(next !== undefined && { next }) };
    },
    async list(asked) {
      const { from, to } = listRange(asked);
      const text = `select json_build_object('key', t.by_state, 'stored', ${STORED}, 'isFull', t.total >= ${MAX_PAGE_BYTES})::text
          as answer
        from (select p.*, sum(p.bytes) over (order by p.by_state) as total
          from (select id, v, written_ms, instance, by_state, octet_length(instance::text) as bytes from ${s}.saga
            where by_state >= $1 and by_state < $2 and by_state > $3 order by by_state limit $4) p) t
        where t.total - t.bytes < ${MAX_PAGE_BYTES} order by t.by_state`;
      const rows = await query('sagas', text, [
        from,
        to.replace(LAST, LAST_ASCII),
        asked.after ?? '',
        asked.limit,
      ]);
      const found = rows.map((row) =>
        jsonOf<Readonly<{ key: string; stored: StoredInstance; isFull: boolean }>>(row, 'answer'),
      );
      const items = found
        .map(({ stored }) => instanceOf(stored))
        .filter((instance) => isListed(instance, asked));
      const last = found.at(-1);
      const next = found.length === asked.limit || last?.isFull === true ? last?.key : undefined;
      return { items, ...(next !== undefined && { next }) };
    },
    deleteExpired: cleanup.deleteExpired,
    tidy: cleanup.deleteExpired,
  };
}

/**
 * Creates a participant's step record store in Postgres. You remain responsible for closing the pool. Throws
 * ConfigError for an invalid option.
 *
 * If a step is rejected, its writes are rolled back to a savepoint. Unlike in Firestore, a step may read after it has
 * written.
 *
 * @example
 * const records = postgresStepRecords(pool, { projectId: 'shop' });
 * const credit = participant(records, {
 *   replyTo: ['saga'],
 *   steps: {
 *     credit: {
 *       async do({ id, total }: { id: string; total: number }, { transaction }) {
 *         const taken = await transaction.query('update account set free = free - $2 where id = $1 and free >= $2 returning 1', [id, total]);
 *         return taken.rows.length > 0 ? done() : refused('LIMIT');
 *       },
 *     },
 *   },
 * });
 */
export function postgresStepRecords(
  pool: PostgresPool,
  options: PostgresSagasOptions = {},
): StepRecords<PostgresTransaction> {
  const { schema, s, clock, projectId, begin, cleanup } = sagaCalls(pool, options);
  const columns = `'id', t.id, 'v', t.v, 'consumer', t.consumer, 'saga', t.saga, 'sagaId', t.saga_id, 'step', t.step,
    'state', t.state, 'reply', t.reply, 'code', t.code, 'body', t.body`;
  const look = `select json_build_object(${columns})::text as answer from ${s}.saga_step t where t.id = $1`;
  const write = `insert into ${s}.saga_step as t (id, v, consumer, saga, saga_id, step, state, reply, code, body,
      written_ms, expires_ms)
    values ($1, ${VERSION}, $2, $3, $4, $5, $6, $7, $8, $9, ${s}.saga_now_ms(), ${s}.saga_now_ms() + ${STEP_RETENTION_MS})
    on conflict (id) do update set v = excluded.v, state = excluded.state, reply = excluded.reply, code = excluded.code,
      body = excluded.body, written_ms = excluded.written_ms, expires_ms = excluded.expires_ms`;
  const valuesOf = ({ ref, state, reply, code, body }: StepRecord): readonly unknown[] => [
    stepRecordId(ref),
    // A record is found by its hash, so these columns only describe it.
    ...[ref.consumer, ref.saga, ref.id, ref.step].map((part) => storableText(part, 'UTF8')),
    state,
    reply,
    // A repeated reply has the code from this column. Escaping could make it too long for a reply.
    code?.replaceAll('\0', '?') ?? null,
    body ?? null,
  ];
  const what = 'a step record';
  const read = async (tx: PostgresTransaction, ref: StepRef): Promise<StepRecord | undefined> => {
    const found = await lockedIn<StoredStep>(tx, { what, text: look, id: stepRecordId(ref), scope: schema });
    return found && { ...recordOf(found), ref };
  };

  return {
    ...(projectId !== undefined && { project: () => projectId }),
    readIn: read,
    writeIn(tx, record) {
      sendIn(tx, write, valuesOf(record));
      cleanup.wrote();
    },
    async buffered(tx, work) {
      await statementIn(tx, 'a savepoint', 'savepoint saga_step', []);
      try {
        const { result, isKept } = await work(tx);
        const end = isKept ? 'release savepoint saga_step' : 'rollback to savepoint saga_step';
        await statementIn(tx, 'a savepoint', end, []);
        return result;
      } catch (error) {
        sendIn(tx, 'rollback to savepoint saga_step', []);
        throw error;
      }
    },
    async change(ref, rule) {
      cleanup.wrote();
      for (let number = 1; ; number += 1) {
        try {
          return await commitAfter(await begin(), async ({ query }) => {
            const tx = asQueries(query, what);
            const { answer, record } = rule(await read(tx, ref));
            if (record !== undefined) await statementIn(tx, what, write, valuesOf(record));
            return answer;
          });
        } catch (error) {
          if (!mayTryAgain(error)) throw error;
          if (number >= TRIES)
            throw storeUnavailable(`Could not update a step record after ${TRIES} write conflicts.`, error);
        }
        await sleep(clock, pauseAfter(number, PAUSES) * (0.5 + Math.random() / 2));
      }
    },
  };
}

const mayTryAgain = (error: unknown): boolean =>
  error instanceof TransientError && error.code === 'TRANSACTION_CONTENTION';
