/**
 * A job handler's Postgres transaction. It commits the handler's writes, messages, follow-up jobs and the completion
 * together. The job's row is updated last, so lease renewals never wait for a handler.
 */
import { ConfigError, PermanentError } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import type { Transaction } from '../../postgres/begin.ts';
import {
  inSameTransaction,
  isOrmTransaction,
  transactionOrPoolCheck,
  transactionOver,
} from '../../postgres/caller-transaction.ts';
import { jsonOf, type Statement } from '../../postgres/connection.ts';
import { isUnknown, translate } from '../../postgres/errors.ts';
import { lendTransaction } from '../../postgres/lent-transaction.ts';
import { statementIn, transactionIdOf } from '../../postgres/statements.ts';
import type { PostgresTransaction } from '../../postgres/transaction.ts';
import {
  type CheckedJob,
  checkJobs,
  type Completion,
  DEFAULT_ATTEMPTS,
  DEFAULT_PRIORITY,
  type Enqueued,
  type JobState,
} from '../job.ts';
import {
  type HeldJob,
  type JobOutboxOf,
  type JobStore,
  type JobTransaction,
  keyConflict,
  type Settled,
} from '../job-store.ts';
import { settledBefore } from './exchange.ts';
import type { Heartbeat } from './heartbeat.ts';

/** Writes a completed job's messages to an outbox, in the job's transaction. */
export type JobOutbox = JobOutboxOf<PostgresTransaction>;

export type TransactionPorts = Readonly<{
  /** The quoted schema. */
  schema: string;
  transaction: Transaction;
  heartbeat: Heartbeat;
  /** Runs queries after the transaction has ended. */
  query: Statement;
  outbox: JobOutbox | undefined;
}>;

/** Wraps a transaction that has already begun. */
export function handlerTransaction(
  ports: TransactionPorts,
  held: HeldJob,
): JobTransaction<PostgresTransaction> {
  const { schema, transaction, heartbeat, query, outbox } = ports;
  let isOver = false;
  const { tx, close, assertNoneRefused } = lendTransaction(heartbeat.own);

  const undo = (): Promise<void> => {
    close();
    heartbeat.stop();
    return transaction.rollback();
  };
  const prepare = async ({ publish, enqueue }: Completion): Promise<void> => {
    const answers = await writeJobs(schema, transaction.query, checkJobs(enqueue));
    const conflict = answers.find(({ kind }) => kind === 'conflict');
    if (conflict?.kind === 'conflict') throw keyConflict(conflict.first);
    if (publish.length === 0) return;
    if (outbox === undefined) {
      const text =
        'The handler returned messages to publish, but the store has no outbox. Use postgresJobs(pool, { outbox }).';
      throw new ConfigError('OUTBOX_MISSING', text);
    }
    await outbox.add(tx, held, publish);
  };
  const complete = async (): Promise<Settled | undefined> => {
    const done = JSON.stringify([{ n: 0, ...held, ending: 'done' }]);
    const text = `select ${transaction.shortenIdleSql}, ${schema}.settle_jobs($1) as settled`;
    const [row] = await transaction.query('a completion', text, [done]);
    const [found] = jsonOf<readonly Readonly<{ state: JobState }>[]>(row, 'settled');
    return found === undefined ? undefined : { kind: 'settled', state: found.state };
  };

  return {
    tx,
    async commit(completion) {
      if (isOver) throw new PermanentError('TRANSACTION_OVER', "The job's transaction has already ended.");
      isOver = true;
      try {
        await prepare(completion);
        close();
        heartbeat.stop();
        assertNoneRefused();
        const settled = await complete();
        if (settled !== undefined) {
          await transaction.commit();
          return settled;
        }
      } catch (error) {
        const known = translate('a completion', error);
        await undo();
        if (isUnknown(known)) throw known;
        return { kind: 'refused', error: known };
      }
      await undo();
      const [before] = await settledBefore(schema, query, [held]);
      return before ?? { kind: 'stolen' };
    },
    async rollback() {
      if (isOver) return;
      isOver = true;
      await undo();
    },
  };
}

/** `pg` queues the statement at once, so it precedes the caller's COMMIT. An ORM may send it later. */
export function jobWriter(schema: string, log: Log): JobStore<PostgresTransaction>['write'] {
  const check = transactionOrPoolCheck(
    log,
    'inTransaction(pool, (tx) => queue.enqueue(tx, jobs)), or queue.submit(jobs)',
  );
  return async (tx, given) => {
    const jobs = checkJobs(given);
    check(tx);
    const transactionId = isOrmTransaction(tx) ? await transactionIdOf(tx) : undefined;
    return writeJobs(
      schema,
      (what, text, values) => statementIn(tx, what, text, values),
      jobs,
      transactionId,
    );
  };
}

/** Writes in whichever transaction the statement runs, or only in the one with `transactionId`. */
export async function writeJobs(
  schema: string,
  query: Statement,
  jobs: readonly CheckedJob[],
  transactionId?: string,
): Promise<readonly Enqueued[]> {
  if (jobs.length === 0) return [];
  // postgres.js would encode a `jsonb` parameter again. A false condition keeps the function from being called.
  const text = `select n::text as n, answer, id::text as id, state from ${schema}.enqueue_jobs($1::text::jsonb)
    where ${inSameTransaction('$2')}`;
  const rows = await query('an enqueue', text, [JSON.stringify(jobs.map(lineOf)), transactionId ?? null]);
  if (rows.length === 0) throw transactionOver();
  const answers: Enqueued[] = [];
  for (const { n, answer, id, state } of rows) {
    const ours = typeof id === 'string' ? id : '';
    answers[Number(n) - 1] =
      answer === 'enqueued'
        ? { kind: 'enqueued', id: ours }
        : answer === 'repeated'
          ? { kind: 'repeated', id: ours, state: state as JobState }
          : { kind: 'conflict', first: ours };
  }
  return answers;
}

/** Converts a job for `enqueue_jobs`. Defaults are left out, because the server parses each number twice. */
export const lineOf = (job: CheckedJob) => ({
  role: job.role,
  kind: job.kind,
  payload: job.payload,
  key: job.key,
  limit_key: job.limitKey,
  priority: job.priority === DEFAULT_PRIORITY ? undefined : job.priority,
  at: job.atMs === undefined ? undefined : new Date(job.atMs).toISOString(),
  after_ms: job.delayMs === 0 ? undefined : job.delayMs,
  max_attempts: job.maxAttempts === DEFAULT_ATTEMPTS ? undefined : job.maxAttempts,
  traceparent: job.traceparent,
});
