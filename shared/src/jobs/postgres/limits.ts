/**
 * The SQL for role limits. Workers without limits do not use it.
 *
 * A claim for a limited role takes the role's advisory lock until its commit, and then counts the usage. The count is
 * in a volatile function, because only that sees what was committed during the wait for the lock. Jobs with a
 * `limitKey` have a second index, so a claim skips a key at its limit without scanning its jobs. A claim takes only the
 * best-ranked priority of each key.
 */
import { quote } from '../../postgres/names.ts';
import { JOB_LIMITS } from '../job.ts';
import type { ClaimLimits } from '../job-store.ts';
import { enqueueFunctions, rowSecurityStatements } from './tables.ts';

/** Schema version 3, which adds limits and recreates the enqueue functions. */
export function limitTableStatements(name: string): readonly string[] {
  const schema = quote(name);
  return [
    `create domain ${schema}.job_limit_key as text collate "C" check (octet_length(value) <= ${JOB_LIMITS.limitKeyBytes})`,
    `alter table ${schema}.job add column limit_key ${schema}.job_limit_key`,
    `create index job_ready_key on ${schema}.job (role, limit_key, priority, run_at, id)
      where state = 0 and crashes = 0 and limit_key is not null`,
    // The claims for roles with rate limits. `n` is the number of jobs that one claim took for one key.
    `create table ${schema}.job_start (role text not null, limit_key text collate "C", n integer not null,
      at timestamptz not null, expires_at timestamptz not null)`,
    `create index job_start_role on ${schema}.job_start (role)`,
    ...rowSecurityStatements(schema, 'job_start'),
    `alter type ${schema}.new_job add attribute limit_key text`,
    `drop function if exists ${schema}.enqueue_job(text, text, jsonb, text, integer, timestamptz, integer)`,
    ...enqueueFunctions(schema, 3),
    capacityFunction(schema, name),
    oldestJobPerKeyFunction(schema),
  ];
}

/** A role's limits in the form that the SQL functions read. */
export const toLimitRow = (role: string, { running, runningPerKey, starts, startsPerKey }: ClaimLimits) => ({
  role,
  running,
  running_per_key: runningPerKey,
  starts: starts?.most,
  starts_ms: starts?.perMs,
  starts_per_key: startsPerKey?.most,
  starts_per_key_ms: startsPerKey?.perMs,
});

const LIMITS_RECORDSET = `jsonb_to_recordset(limits) as x(role text, running integer, running_per_key integer, starts integer,
  starts_ms float8, starts_per_key integer, starts_per_key_ms float8)`;

/** Returns the remaining capacity of each role (null if unlimited) and of each key that is in use. */
const capacityFunction = (schema: string, name: string): string => `
create function ${schema}.room_of_roles(limits jsonb) returns table (role text, limit_key text, room bigint)
language plpgsql volatile as $$
#variable_conflict use_column
declare
  one text;
begin
  -- At these levels the count would use a snapshot from before the lock, and a function cannot change its level.
  if current_setting('transaction_isolation') in ('repeatable read', 'serializable') then
    raise exception 'default_transaction_isolation is %; accepted for a worker with limits: read committed',
      current_setting('transaction_isolation');
  end if;
  for one in select x.role from ${LIMITS_RECORDSET} order by x.role loop
    perform pg_advisory_xact_lock(hashtextextended('${name} limits ' || one, 0));
  end loop;
  return query
  with l as (select * from ${LIMITS_RECORDSET}),
  running as (select j.role, j.limit_key, count(*) as n from ${schema}.job j
    where j.state = 1 and j.role in (select l.role from l) group by 1, 2),
  started as (select t.role, t.limit_key,
      sum(t.n) filter (where t.at > clock_timestamp() - l.starts_ms * interval '1 ms') as of_role,
      sum(t.n) filter (where t.at > clock_timestamp() - l.starts_per_key_ms * interval '1 ms') as of_key
    from ${schema}.job_start t join l on l.role = t.role group by 1, 2)
  select l.role, null::text, least(
      l.running - (select coalesce(sum(r.n), 0) from running r where r.role = l.role),
      l.starts - (select coalesce(sum(t.of_role), 0) from started t where t.role = l.role))::bigint
    from l
  union all
  select l.role, k.limit_key, least(l.running_per_key - coalesce(r.n, 0), l.starts_per_key - coalesce(t.of_key, 0))::bigint
    from l
    join (select r.role, r.limit_key from running r union select t.role, t.limit_key from started t) k on k.role = l.role
    left join running r on r.role = k.role and r.limit_key = k.limit_key
    left join started t on t.role = k.role and t.limit_key = k.limit_key
    where k.limit_key is not null and coalesce(l.running_per_key, l.starts_per_key) is not null;
end $$`;

/** Returns the oldest job of each key and priority, with one index lookup each. */
const oldestJobPerKeyFunction = (schema: string): string => `
create function ${schema}.heads_of_keys(of_role text) returns table (limit_key text, priority smallint, run_at timestamptz)
language plpgsql volatile as $$
#variable_conflict use_column
declare
  h record;
begin
  select j.limit_key, j.priority, j.run_at into h from ${schema}.job j
    where j.state = 0 and j.crashes = 0 and j.limit_key is not null and j.role = of_role
    order by j.limit_key, j.priority, j.run_at, j.id limit 1;
  while h.limit_key is not null loop
    limit_key := h.limit_key;
    priority := h.priority;
    run_at := h.run_at;
    return next;
    select j.limit_key, j.priority, j.run_at into h from ${schema}.job j
      where j.state = 0 and j.crashes = 0 and j.limit_key is not null and j.role = of_role
        and (j.limit_key, j.priority) > (h.limit_key, h.priority)
      order by j.limit_key, j.priority, j.run_at, j.id limit 1;
  end loop;
end $$`;

const TIMES_MILLISECOND_SQL = `* interval '1 ms'`;
/**
 * In a role with per-key limits, jobs without a key are searched for among this many of the oldest jobs of each
 * priority.
 */
const KEYLESS_SCAN_LIMIT = 100;

/** The common table expressions of `claim_jobs_within`, ending with `chosen`. They use that function's parameters. */
export const chooseWithinLimitsSql = (schema: string): readonly string[] => [
  `level as materialized (select * from jsonb_to_recordset(levels)
    as x(role text, priority smallint, since float8, lease_ms float8))`,
  `room as materialized (select * from ${schema}.room_of_roles(limited))`,
  `wanted as materialized (
    select r.role, r.lease_ms, x.role is not null as is_limited, coalesce(m.room, most) as room,
      least(x.running_per_key, x.starts_per_key) as of_key, greatest(x.starts_ms, x.starts_per_key_ms) as kept_ms
    from (select role, min(lease_ms) as lease_ms from level group by role) r
    left join jsonb_to_recordset(limited) as x(role text, running_per_key integer, starts_per_key integer,
      starts_ms float8, starts_per_key_ms float8) on x.role = r.role
    left join room m on m.role = r.role and m.limit_key is null)`,
  // Roles without per-key limits are read as in an unlimited claim.
  `plain as materialized (
    select x.id, h.role, x.limit_key, h.lease_ms, h.rank, x.run_at
    from (select l.role, l.priority, l.lease_ms, w.room, coalesce(to_timestamp(l.since), '-infinity') as since,
        f.run_at - l.priority * ageing_ms ${TIMES_MILLISECOND_SQL} as rank
      from level l join wanted w on w.role = l.role and w.room > 0 and w.of_key is null
      cross join lateral (select t.run_at from ${schema}.job t
        where t.state = 0 and t.crashes = 0 and t.role = l.role and t.priority = l.priority
          and t.run_at >= coalesce(to_timestamp(l.since), '-infinity')
        order by t.run_at, t.id limit 1) f
      order by rank) h
    cross join lateral (select t.id, t.limit_key, t.run_at from ${schema}.job t
      where t.state = 0 and t.crashes = 0 and t.role = h.role and t.priority = h.priority and t.run_at >= h.since
      order by t.run_at, t.id limit least(most, h.room) for update skip locked) x)`,
  `keyless as materialized (
    select x.id, l.role, null::text as limit_key, l.lease_ms,
      min(x.run_at) over (partition by l.role, l.priority) - l.priority * ageing_ms ${TIMES_MILLISECOND_SQL} as rank, x.run_at
    from level l join wanted w on w.role = l.role and w.room > 0 and w.of_key is not null
    cross join lateral (select t.id, t.run_at from ${schema}.job t
      where t.state = 0 and t.crashes = 0 and t.limit_key is null and t.id in (select n.id from ${schema}.job n
        where n.state = 0 and n.crashes = 0 and n.role = l.role and n.priority = l.priority
        order by n.run_at, n.id limit ${KEYLESS_SCAN_LIMIT})
      order by t.run_at, t.id limit least(most, w.room) for update skip locked) x)`,
  // Heads beyond their role's capacity sort last, so that they do not displace other roles.
  `head as materialized (
    select h.* from (
      select distinct on (w.role, k.limit_key) w.role, k.limit_key, k.priority, w.lease_ms, w.room as of_role,
        least(coalesce(m.room, w.of_key), w.room) as room, k.run_at - k.priority * ageing_ms ${TIMES_MILLISECOND_SQL} as rank
      from wanted w cross join lateral ${schema}.heads_of_keys(w.role) k
      left join room m on m.role = w.role and m.limit_key = k.limit_key
      where w.of_key is not null and w.room > 0 and coalesce(m.room, w.of_key) > 0
      order by w.role, k.limit_key, rank) h
    order by row_number() over (partition by h.role order by h.rank) > h.of_role, h.rank limit most)`,
  `keyed as materialized (
    select x.id, h.role, h.limit_key, h.lease_ms, h.rank, x.run_at
    from head h cross join lateral (select t.id, t.run_at from ${schema}.job t
      where t.state = 0 and t.crashes = 0 and t.limit_key is not null and t.role = h.role
        and t.limit_key = h.limit_key and t.priority = h.priority
      order by t.run_at, t.id limit least(most, h.room) for update skip locked) x)`,
  `fresh as materialized (select * from plain union all select * from keyless union all select * from keyed)`,
  `suspect as materialized (
    select x.id, w.role, x.limit_key, w.lease_ms, x.run_at - x.priority * ageing_ms ${TIMES_MILLISECOND_SQL} as rank, x.run_at
    from wanted w cross join lateral (select t.id, t.limit_key, t.run_at, t.priority from ${schema}.job t
      where t.state = 0 and t.crashes > 0 and t.role = w.role and not exists (select from room m
        where m.role = t.role and m.limit_key = t.limit_key and m.room <= 0)
      order by t.run_at - t.priority * ageing_ms ${TIMES_MILLISECOND_SQL}, t.id limit 1 for update of t skip locked) x
    where takes_suspect and w.room > 0 order by rank limit 1)`,
  // A suspect goes first if it ranks before all heads. Otherwise it fills a leftover slot.
  `offered as materialized (
    select f.*, 1 as turn from fresh f union all
    select x.*, case when x.rank <= (select min(f.rank) from fresh f) then 0 else 2 end from suspect x)`,
  `counted as materialized (
    select o.*, row_number() over (partition by o.role order by o.turn, o.rank, o.run_at, o.id) as nth,
      row_number() over (partition by o.role, o.limit_key order by o.turn, o.rank, o.run_at, o.id) as nth_of_key
    from offered o)`,
  `chosen as materialized (
    select c.id, c.lease_ms, row_number() over (order by c.turn, c.rank, c.run_at, c.id) as ord
    from counted c join wanted w on w.role = c.role
    left join room m on m.role = c.role and m.limit_key = c.limit_key
    where (not w.is_limited or c.nth <= w.room)
      and (w.of_key is null or c.limit_key is null or c.nth_of_key <= coalesce(m.room, w.of_key))
    order by ord limit most)`,
];

/** Records the starts of rate-limited roles and deletes expired ones. It must follow `claimed`. */
export const recordStartsSql = (schema: string): readonly string[] => [
  `started as (insert into ${schema}.job_start (role, limit_key, n, at, expires_at)
    select c.role, c.limit_key, count(*), clock_timestamp(), clock_timestamp() + w.kept_ms ${TIMES_MILLISECOND_SQL}
    from claimed c join wanted w on w.role = c.role where w.kept_ms is not null
    group by c.role, c.limit_key, w.kept_ms)`,
  `forgotten as (delete from ${schema}.job_start t using wanted w
    where t.role = w.role and w.kept_ms is not null and t.expires_at < statement_timestamp())`,
];
