/**
 * Tracks the last processed due time of each recurring job in Postgres. One statement advances it and enqueues the
 * jobs. If two workers race, the second waits for the row lock and then changes nothing.
 */
import { jsonOf, type Statement } from '../../postgres/connection.ts';
import { quote } from '../../postgres/names.ts';
import { checkJobs } from '../job.ts';
import type { JobStore, RecurrenceId } from '../job-store.ts';
import { rowSecurityStatements } from './tables.ts';
import { toEnqueueRow } from './transaction.ts';

/** Schema version 2, which adds recurring jobs. */
export function recurrenceTableStatements(name: string): readonly string[] {
  const schema = quote(name);
  return [
    `create table ${schema}.job_recurrence (
      role text not null,
      name text not null,
      cron text not null,
      made_at timestamptz not null,
      primary key (role, name, cron)
    )`,
    ...rowSecurityStatements(schema, 'job_recurrence'),
  ];
}

type RecurrenceOperations = Pick<JobStore<unknown>, 'recurrences' | 'recur'>;
type ProgressRow = Readonly<{ nowMs: number; made: readonly Readonly<{ n: number; madeMs: number }>[] }>;

const timestampSql = (parameter: string): string => `to_timestamp(${parameter}::float8 / 1000)`;

export function createRecurrenceOperations(schema: string, query: Statement): RecurrenceOperations {
  const idsRecordset = `jsonb_to_recordset($1::jsonb) as x(n integer, role text, name text, cron text)`;
  const readProgressSql = `select json_build_object('nowMs', floor(extract(epoch from clock_timestamp()) * 1000), 'made',
    (select coalesce(json_agg(json_build_object('n', x.n, 'madeMs', round(extract(epoch from r.made_at) * 1000))), '[]')
      from ${idsRecordset} join ${schema}.job_recurrence r using (role, name, cron)))::text as answer`;
  const insertMissingSql = `insert into ${schema}.job_recurrence (role, name, cron, made_at)
    select x.role, x.name, x.cron, date_trunc('milliseconds', clock_timestamp()) from ${idsRecordset}
    order by x.role, x.name, x.cron on conflict do nothing`;
  // The argument depends on the updated row, so nothing is enqueued if the update matched no row.
  const advanceAndEnqueueSql = `with moved as (update ${schema}.job_recurrence r set made_at = ${timestampSql('$5')}
      where r.role = $1 and r.name = $2 and r.cron = $3 and r.made_at = ${timestampSql('$4')} returning true as is_moved),
    put as (select e.answer from moved m cross join lateral
      ${schema}.enqueue_jobs(case when m.is_moved then $6::jsonb end) e)
    select (select count(*) from moved)::text as moved, (select count(*) from put)::text as jobs`;

  const readProgress = async (ids: readonly RecurrenceId[]): Promise<ProgressRow> => {
    const [row] = await query('a look at recurring jobs', readProgressSql, [idsToJson(ids)]);
    return jsonOf<ProgressRow>(row, 'answer');
  };

  return {
    async recurrences(ids) {
      let progress = await readProgress(ids);
      if (progress.made.length < ids.length) {
        await query('a look at recurring jobs', insertMissingSql, [idsToJson(ids)]);
        progress = await readProgress(ids);
      }
      const progressTimesMs: (number | undefined)[] = ids.map(() => undefined);
      for (const entry of progress.made) progressTimesMs[entry.n] = entry.madeMs;
      return { nowMs: progress.nowMs, madeMs: progressTimesMs };
    },
    async recur({ id: { role, name, cron }, fromMs, toMs, jobs }) {
      const jobsJson = JSON.stringify(checkJobs(jobs).map(toEnqueueRow));
      const values = [role, name, cron, fromMs, toMs, jobsJson];
      const [row] = await query('recurring jobs', advanceAndEnqueueSql, values);
      return row?.['moved'] === '1';
    },
  };
}

const idsToJson = (ids: readonly RecurrenceId[]): string =>
  JSON.stringify(ids.map((id, n) => ({ n, ...id })));
