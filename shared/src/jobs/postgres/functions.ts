/**
 * The SQL functions for a worker's exchange. Renewals, settlements and a claim take one round trip and one commit. The
 * functions mirror the rules in `decide.ts`, and the contract suite tests both.
 *
 * Postgres caches a function's plans per server connection, even behind a pooler. A plan made for an empty table must
 * still work for a million rows, so the functions force index scans.
 *
 * Comparisons use `statement_timestamp()`, which can use an index, and writes use `clock_timestamp()`. Results are
 * JSON, with 64-bit integers as strings and times as milliseconds, so client settings cannot change them.
 *
 * Named statements would cache plans too, but PgBouncer may not support them. A claim reads each role and priority
 * separately, because with `role = any(…)`, finding a rare role can scan the backlog of a busy one.
 */
import { DEFAULT_MAX_ATTEMPTS } from '../../core/retry-budget.ts';
import { quote } from '../../postgres/names.ts';
import { LEGACY_MAX_ATTEMPTS } from '../job.ts';
import { chooseWithinLimitsSql, recordStartsSql } from './limits.ts';
import { claimedJobSql, endedJobsSql, FORCE_INDEX_SCANS } from './statements.ts';

/** The functions for version 4 or later of the tables. The text for a released version must not change. */
export function exchangeFunctions(name: string, version: number): readonly string[] {
  const schema = quote(name);
  return [
    renewFunction(schema),
    settleFunction(schema, version),
    claimFunction(schema, version),
    claimWithinLimitsFunction(schema, version),
    exchangeFunction(schema, version),
  ];
}

/** Forces nested loops, so that one generic plan suits a table of any size. */
const FORCE_NESTED_LOOPS = `${FORCE_INDEX_SCANS} set enable_hashjoin = off set enable_mergejoin = off set plan_cache_mode = force_generic_plan`;

const TIMES_MILLISECOND_SQL = `* interval '1 ms'`;

/**
 * Locks the rows of runs that still own their jobs, with one lookup each. A separate statement then updates them, so it
 * sees any cancellation that committed in between.
 */
const lockHeldRowsSql = (schema: string, argument: string, columns: string): string => `(select r.*, t.place
    from jsonb_to_recordset(${argument}) as r(n integer, id bigint, token bigint, ${columns}) cross join lateral
      (select t.ctid as place from ${schema}.job t where t.id = r.id and t.token = r.token and t.state = 1 for update) t
    order by r.id) h`;

/** `renewals` has the fields n, id, token and lease_ms. Returns n and cancelAsked for each renewed job. */
const renewFunction = (schema: string): string => `
create or replace function ${schema}.renew_jobs(renewals jsonb) returns text language plpgsql volatile ${FORCE_NESTED_LOOPS} as $$
#variable_conflict use_column
declare
  places tid[];
  ns integer[];
  leases float8[];
  answer text;
begin
  select array_agg(h.place), array_agg(h.n), array_agg(h.lease_ms) into places, ns, leases
    from ${lockHeldRowsSql(schema, 'renewals', 'lease_ms float8')};
  with renewed as (update ${schema}.job t set lease_until = clock_timestamp() + r.lease_ms ${TIMES_MILLISECOND_SQL}
    from unnest(places, ns, leases) as r(place, n, lease_ms) where t.ctid = r.place
    returning r.n, t.cancel_asked as "cancelAsked")
  select coalesce(json_agg(r), '[]') from renewed r into answer;
  return answer;
end $$`;

/** Whether the settlement `s` ends the job in row `t`. */
const ENDS_JOB_SQL = `(s.ending in ('done', 'dead', 'cancelled') or t.cancel_asked
  or (s.ending = 'failed' and s.counts and t.attempts >= t.max_attempts))`;

const OUTCOME_SQL = `case when s.ending in ('done', 'dead') then s.ending
  when s.ending = 'cancelled' or t.cancel_asked then 'cancelled' else 'dead' end`;

const UNCOUNTED_FAILURES_SQL = `uncounted_failures = case when s.ending <> 'failed' then t.uncounted_failures
        when s.counts then 0 else t.uncounted_failures + 1 end,`;

const FAILURE_HISTORY_SQL = `
      timeouts = t.timeouts + case when s.ending = 'failed' and s.error->>'code' = 'RUN_TOO_LONG' then 1 else 0 end,
      failing_since = case when s.ending <> 'failed' then t.failing_since when settlements->s.n ? 'failing_for_ms' then coalesce(
        t.failing_since, clock_timestamp() - (settlements->s.n->>'failing_for_ms')::float8 ${TIMES_MILLISECOND_SQL}) end,`;

/**
 * `settlements` has the fields n (its index), id, token, ending, delay_ms, counts, failing_for_ms and error. Returns n
 * and state for each settled job.
 */
const settleFunction = (schema: string, version: number): string => `
create or replace function ${schema}.settle_jobs(settlements jsonb) returns text language plpgsql volatile ${FORCE_NESTED_LOOPS} as $$
#variable_conflict use_column
declare
  places tid[];
  ns integer[];
  endings text[];
  delays float8[];
  counted boolean[];
  errors jsonb[];
  answer text;
begin
  select array_agg(h.place), array_agg(h.n), array_agg(h.ending), array_agg(h.delay_ms), array_agg(h.counts), array_agg(h.error)
    into places, ns, endings, delays, counted, errors
    from ${lockHeldRowsSql(schema, 'settlements', 'ending text, delay_ms float8, counts boolean, error jsonb')};
  with ended as (delete from ${schema}.job t
      using unnest(places, ns, endings, counted, errors) as s(place, n, ending, counts, error)
    where t.ctid = s.place and ${ENDS_JOB_SQL}
    returning s.n, ${OUTCOME_SQL} as outcome, s.error as why, t.*),
  kept as (update ${schema}.job t set
      state = case when s.ending = 'failed' and s.delay_ms > 0 then 2 else 0 end,
      attempts = t.attempts - case when s.ending = 'failed' and s.counts then 0 else 1 end,
      ${version < 5 ? '' : UNCOUNTED_FAILURES_SQL}${version < 6 ? '' : FAILURE_HISTORY_SQL}
      error = case when s.ending = 'failed' then s.error else t.error end,
      run_at = case when s.ending = 'failed' then clock_timestamp() + s.delay_ms ${TIMES_MILLISECOND_SQL} else t.run_at end
    from unnest(places, ns, endings, delays, counted, errors) as s(place, n, ending, delay_ms, counts, error)
    where t.ctid = s.place and not ${ENDS_JOB_SQL}
    returning s.n, case t.state when 2 then 'waiting' else 'ready' end as state),
  ${endedJobsSql(schema, 'ended').join(',\n')}
  select coalesce(json_agg(x), '[]')
    from (select n, outcome as state from ended union all select n, state from kept) x into answer;
  return answer;
end $$`;

/**
 * A level is one role and priority, and the index finds its oldest job (its head) directly. Levels are claimed in the
 * order of their heads, adjusted by `ageing_ms`. One suspect is included if it ranks before all heads or a slot is
 * left.
 *
 * `levels` has the fields role, priority and lease_ms, and the bounds from levels.ts. Returns the jobs in claim order.
 */
const claimFunction = (schema: string, version: number): string => `
create or replace function ${schema}.claim_jobs(levels jsonb, most integer, ageing_ms float8, claimer text, its_call bigint,
  takes_suspect boolean) returns text language plpgsql volatile ${FORCE_NESTED_LOOPS} as $$
#variable_conflict use_column
declare
  places tid[];
  leases float8[];
  resumes boolean := levels @? '$[*].resume';
  answer text;
begin
  loop
    with level as materialized (select x.role, x.priority, x.lease_ms,
        coalesce(to_timestamp(greatest(x.since, case when resumes then x.resume end)), '-infinity') as since
      from jsonb_to_recordset(levels) as x(role text, priority smallint, since float8, resume float8, lease_ms float8)),
    head as materialized (
      select l.role, l.priority, l.lease_ms, l.since, h.run_at - l.priority * ageing_ms ${TIMES_MILLISECOND_SQL} as rank
      from level l cross join lateral (select t.run_at from ${schema}.job t
        where t.state = 0 and t.crashes = 0 and t.role = l.role and t.priority = l.priority and t.run_at >= l.since
        order by t.run_at, t.id limit 1) h
      order by rank),
    suspect as materialized (
      select x.place, r.lease_ms, x.run_at - x.priority * ageing_ms ${TIMES_MILLISECOND_SQL} as rank
      from (select role, min(lease_ms) as lease_ms from level where takes_suspect group by role) r cross join lateral
        (select t.ctid as place, t.run_at, t.priority from ${schema}.job t
          where t.state = 0 and t.crashes > 0 and t.role = r.role
          order by t.run_at - t.priority * ageing_ms ${TIMES_MILLISECOND_SQL}, t.id limit 1 for update skip locked) x
      order by rank limit 1),
    due as materialized (select x.* from suspect x
      where not exists (select from head) or x.rank <= (select min(h.rank) from head h)),
    taken as materialized (
      select x.place, h.lease_ms from head h cross join lateral (select t.ctid as place from ${schema}.job t
        where t.state = 0 and t.crashes = 0 and t.role = h.role and t.priority = h.priority and t.run_at >= h.since
        order by t.run_at, t.id limit most for update skip locked) x
      limit most)
    select array_agg(c.place), array_agg(c.lease_ms) into places, leases
      from (select place, lease_ms from due union all select place, lease_ms from taken union all
        select x.place, x.lease_ms from suspect x where not exists (select from due) limit most) c;
    exit when not resumes or cardinality(places) = most;
    -- Rows that this call has locked are not skipped: the second round finds them again.
    resumes := false;
  end loop;
  -- Another statement, which sees the rows as they were when they were locked.
  with claimed as (update ${schema}.job t set ${claimAssignments(version)}, lease_until = clock_timestamp() + c.lease_ms ${TIMES_MILLISECOND_SQL}
    from unnest(places, leases) with ordinality as c(place, lease_ms, ord) where t.ctid = c.place
    returning c.ord, ${claimedJobSql(version)} as job)
  ${SELECT_CLAIMED_SQL}
  return answer;
end $$`;

/** `limited` lists the roles that have limits. Hash joins stay enabled, because a role may have thousands of keys. */
const claimWithinLimitsFunction = (schema: string, version: number): string => `
create or replace function ${schema}.claim_jobs_within(levels jsonb, most integer, ageing_ms float8, claimer text, its_call bigint,
  takes_suspect boolean, limited jsonb) returns text language plpgsql volatile ${FORCE_INDEX_SCANS} as $$
#variable_conflict use_column
declare
  answer text;
begin
  with ${[...chooseWithinLimitsSql(schema), claimChosenSql(schema, version), ...recordStartsSql(schema)].join(',\n')}
  ${SELECT_CLAIMED_SQL}
  return answer;
end $$`;

/** For a job that was enqueued before version 6, including a dead job that is relaunched later. */
const RAISE_LEGACY_ATTEMPTS_SQL = `,
      v = case when t.max_attempts = ${LEGACY_MAX_ATTEMPTS} then 2 else t.v end,
      max_attempts = case when t.v = 1 and t.max_attempts = ${LEGACY_MAX_ATTEMPTS}
        then ${DEFAULT_MAX_ATTEMPTS} else t.max_attempts end`;

const claimAssignments = (
  version: number,
): string => `state = 1, owner = claimer, call = its_call, attempts = t.attempts + 1, claimed_at = clock_timestamp(),
      token = greatest(t.token + 1, (date_part('epoch', clock_timestamp()) * 1e6)::bigint)${version < 6 ? '' : RAISE_LEGACY_ATTEMPTS_SQL}`;

/** Updates by an ID array, because a hash join could scan the whole table for a few rows. */
const claimChosenSql = (
  schema: string,
  version: number,
): string => `claimed as (update ${schema}.job t set ${claimAssignments(version)},
      lease_until = clock_timestamp() + (select c.lease_ms from chosen c where c.id = t.id) ${TIMES_MILLISECOND_SQL}
    where t.id = any (array(select c.id from chosen c))
    returning (select c.ord from chosen c where c.id = t.id) as ord, ${claimedJobSql(version)} as job, t.role, t.limit_key)`;

const SELECT_CLAIMED_SQL = `select coalesce(json_agg(c.job order by c.ord), '[]') from claimed c into answer;`;

/**
 * A null argument skips that part. The claim runs first, so it never takes a job that this call settles, and no rows
 * are locked while it waits for a limited role's lock.
 */
const exchangeFunction = (schema: string, version: number): string => `
create or replace function ${schema}.exchange_jobs(renewals jsonb, settlements jsonb, levels jsonb, most integer, ageing_ms float8,
  claimer text, its_call bigint, takes_suspect boolean, limited jsonb,
  out renewed text, out settled text, out claimed text) language plpgsql volatile as $$
begin${version < 6 ? '' : `\n  if levels is not null then perform ${schema}.admit_retries(levels, most, limited); end if;`}
  if levels is null then
    claimed := '[]';
  elsif limited is null then
    claimed := ${schema}.claim_jobs(levels, most, ageing_ms, claimer, its_call, takes_suspect);
  else
    claimed := ${schema}.claim_jobs_within(levels, most, ageing_ms, claimer, its_call, takes_suspect, limited);
  end if;
  renewed := case when renewals is null then '[]' else ${schema}.renew_jobs(renewals) end;
  settled := case when settlements is null then '[]' else ${schema}.settle_jobs(settlements) end;
end $$`;
