/**
 * Shared SQL fragments for jobs, and the statements for due jobs and expired leases.
 *
 * Comparisons use `statement_timestamp()`, which can use an index, and writes use `clock_timestamp()`. Results are
 * JSON, with 64-bit integers as strings and times as milliseconds, so client settings cannot change them.
 */
import { DEFAULT_MAX_ATTEMPTS } from '../../core/retry-budget.ts';
import { PROMPT_RUNS } from '../job.ts';

const TIMES_MILLISECOND_SQL = `* interval '1 ms'`;

/** Each call reads only a few rows, and JIT compilation would take longer than the query. */
export const FORCE_INDEX_SCANS = `set jit = off set enable_seqscan = off set enable_bitmapscan = off`;

/** Whether the job in row `t` gives way to other jobs. */
export const GIVES_WAY_SQL = `(t.failing_since is not null and t.crashes = 0 and t.attempts + t.uncounted_failures >= ${PROMPT_RUNS})`;

const JOB_FIELDS = `'id', t.id::text, 'role', t.role, 'kind', t.kind, 'payload', t.payload,
  'priority', t.priority, 'attempt', t.attempts, 'maxAttempts', t.max_attempts, 'crashes', t.crashes,
  'createdMs', date_part('epoch', t.created_at) * 1000, 'readyMs', date_part('epoch', t.run_at) * 1000,
  'token', t.token::text, 'claimedMs', date_part('epoch', t.claimed_at) * 1000, 'traceparent', t.traceparent`;

const VERSION_6_CASES_SQL = `when t.v = 1 and t.max_attempts = ${DEFAULT_MAX_ATTEMPTS}
        then json_build_object(${JOB_FIELDS}, 'uncountedFailures', t.uncounted_failures, 'hasOwnLimit', true)
        when t.timeouts > 0
        then json_build_object(${JOB_FIELDS}, 'uncountedFailures', t.uncounted_failures, 'timeouts', t.timeouts)
        `;

/** The claimed job of row `t` as a JSON object, for tables of the given version. */
export const claimedJobSql = (version: number): string =>
  version < 5
    ? `json_build_object(${JOB_FIELDS})`
    : `(case ${version < 6 ? '' : VERSION_6_CASES_SQL}when t.uncounted_failures = 0 then json_build_object(${JOB_FIELDS})
        else json_build_object(${JOB_FIELDS}, 'uncountedFailures', t.uncounted_failures) end)`;

/** For each ended job: writes its log row, and either stores it as dead or starts its key's expiry. */
export const endedJobsSql = (schema: string, endedTable: string): readonly string[] => [
  `logged as (insert into ${schema}.job_log
    (id, role, kind, outcome, key, token, attempts, crashes, picked_up_ms, ran_ms, created_at, finished_at)
    select e.id, e.role, e.kind, e.outcome, e.key, e.token, e.attempts, e.crashes,
      (date_part('epoch', e.claimed_at - e.run_at) * 1000)::bigint,
      (date_part('epoch', clock_timestamp() - e.claimed_at) * 1000)::bigint, e.created_at, clock_timestamp()
    from ${endedTable} e)`,
  `died as (insert into ${schema}.job_dead (id, role, code, text, died_at, job)
    select e.id, e.role, coalesce(e.why->>'code', ''), coalesce(e.why->>'text', ''), clock_timestamp(),
      to_jsonb(e) - array['n', 'why', 'outcome']
    from ${endedTable} e where e.outcome = 'dead')`,
  `freed as (update ${schema}.job_key k set expires_at = clock_timestamp() + interval '7 days'
    from ${endedTable} e where k.key = e.key and k.job_id = e.id and e.outcome <> 'dead')`,
];

/** Finds out what happened to runs whose settlements matched no running row. `$1` is the runs as JSON. */
export const earlierSettlementsStatement = (schema: string): string => `
  select json_build_object('n', x.n, 'state', coalesce(
      (select g.outcome from ${schema}.job_log g where g.id = x.id and g.token = x.token limit 1),
      case when t.state = 1 then 'running' when t.owner is null then null
        when t.state = 2 then 'waiting' when t.state = 0 then 'ready' end))::text as answer
  from jsonb_to_recordset($1::jsonb) as x(n integer, id bigint, token bigint)
  left join ${schema}.job t on t.id = x.id and t.token = x.token`;

/** Makes up to `$1` due jobs ready. It skips rows that other workers have locked, and leaves retries to retries.ts. */
export const promoteStatement = (schema: string, version: number): string => `
  with due as materialized (select id from ${schema}.job t where state = 2 and run_at <= statement_timestamp()
    ${version < 6 ? '' : `and not ${GIVES_WAY_SQL}`}
    order by run_at limit $1 for update skip locked)
  update ${schema}.job t set state = 0 from due where t.id = due.id returning 1 as promoted`;

/**
 * Rescues up to `$1` expired leases. `$2` is the crash limit, `$3` the minimum server uptime in milliseconds, and `$4`
 * the error to store.
 */
export const rescueStatement = (schema: string): string => `
  with expired as materialized (
    select t.*, t.cancel_asked or t.attempts >= t.max_attempts or t.crashes + 1 >= $2::integer as is_over
    from ${schema}.job t where t.state = 1 and t.lease_until < statement_timestamp()
      and pg_postmaster_start_time() < statement_timestamp() - $3::float8 ${TIMES_MILLISECOND_SQL}
    order by t.id limit $1 for update skip locked),
  kept as (update ${schema}.job t set state = 0, crashes = t.crashes + 1, owner = null, call = null, error = $4::jsonb
    from expired x where t.id = x.id and not x.is_over returning 'ready' as state),
  gone as (delete from ${schema}.job t using expired x where t.id = x.id and x.is_over returning t.*),
  ended as (select case when g.cancel_asked then 'cancelled' else 'dead' end as outcome, $4::jsonb as why,
      g.state, g.id, g.v, g.role, g.kind, g.payload, g.key, g.priority, g.run_at, g.attempts, (g.crashes + 1)::smallint as crashes,
      g.max_attempts, g.limit_key, g.token, g.owner, g.call, g.claimed_at, g.lease_until, g.cancel_asked, g.error, g.created_at,
      g.traceparent
    from gone g),
  ${endedJobsSql(schema, 'ended').join(',\n')}
  select state, null as job from kept union all
  select outcome, json_build_object('id', id::text, 'role', role, 'kind', kind, 'attempt', attempts)::text from ended`;
