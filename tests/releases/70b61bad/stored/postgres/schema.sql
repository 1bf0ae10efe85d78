SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

CREATE SCHEMA claims;

CREATE SCHEMA inbox;

CREATE SCHEMA jobs;

CREATE SCHEMA outbox;

CREATE SCHEMA sagas;

CREATE DOMAIN jobs.job_attempts AS smallint
	CONSTRAINT job_attempts_check CHECK (((VALUE >= 1) AND (VALUE <= 1000)));

CREATE DOMAIN jobs.job_limit_key AS text COLLATE pg_catalog."C"
	CONSTRAINT job_limit_key_check CHECK ((octet_length(VALUE) <= 200));

CREATE DOMAIN jobs.job_name AS text
	CONSTRAINT job_name_check CHECK (((VALUE ~ '^[A-Za-z0-9_.-]+$'::text) AND (length(VALUE) <= 100)));

CREATE DOMAIN jobs.job_payload AS jsonb
	CONSTRAINT job_payload_check CHECK ((octet_length((VALUE)::text) <= 16384));

CREATE DOMAIN jobs.job_priority AS smallint
	CONSTRAINT job_priority_check CHECK (((VALUE >= 0) AND (VALUE <= 9)));

CREATE DOMAIN jobs.job_state AS smallint
	CONSTRAINT job_state_check CHECK (((VALUE >= 0) AND (VALUE <= 2)));

CREATE TYPE jobs.new_job AS (
	n integer,
	id bigint,
	role text,
	kind text,
	payload jsonb,
	key bytea,
	fingerprint bytea,
	priority smallint,
	run_at timestamp with time zone,
	max_attempts smallint,
	traceparent text,
	limit_key text
);

CREATE FUNCTION claims.finish_claim(text, text, text, text, double precision, bigint) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
begin
  insert into "claims".claim as c (key, owner, fingerprint, message_id, state, token, counts_until, kept_until)
  values ($1, $2, $3, $4, 2, $6, clock_timestamp() + $5 * interval '1 ms',
    clock_timestamp() + $5 * interval '1 ms' + interval '1 day')
  on conflict (key) do update set owner = excluded.owner, fingerprint = excluded.fingerprint,
    message_id = excluded.message_id, state = 2, token = greatest(c.token, excluded.token),
    counts_until = case when c.state = 2 and c.owner = excluded.owner then c.counts_until
      else clock_timestamp() + $5 * interval '1 ms' end,
    kept_until = greatest(c.kept_until, clock_timestamp() + $5 * interval '1 ms')
  where c.v = 1 and (c.owner = excluded.owner or c.state = 0 or c.counts_until <= clock_timestamp());
  return found;
end $_$;

CREATE FUNCTION claims.take_claim(text, text, text, text, double precision, double precision, boolean) RETURNS text
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
declare
  x "claims".claim;
  left_ms float8;
  seen json;
  taken bigint;
begin
  select * into x from "claims".claim c where c.key = $1;
  if found then
    left_ms := date_part('epoch', x.counts_until - clock_timestamp()) * 1000;
    seen := json_build_object('version', x.v, 'state', (array['free', 'claimed', 'done'])[x.state + 1], 'owner', x.owner,
      'fingerprint', x.fingerprint, 'messageId', x.message_id, 'token', x.token::text, 'leftMs', left_ms);
    if x.v <> 1 or x.state <> 0 and left_ms > 0 or x.state = 1 and x.owner <> $2 and not $7 then
      return json_build_object('token', null, 'seen', seen);
    end if;
  end if;
  insert into "claims".claim as c (key, owner, fingerprint, message_id, state, token, counts_until, kept_until)
    values ($1, $2, $3, $4, 1, (extract(epoch from clock_timestamp()) * 1e6)::bigint, clock_timestamp() + $5 * interval '1 ms',
      clock_timestamp() + ($5 + $6) * interval '1 ms' + interval '1 day')
    on conflict (key) do update set owner = excluded.owner, fingerprint = excluded.fingerprint,
      message_id = excluded.message_id, state = 1, token = greatest(c.token + 1, (extract(epoch from clock_timestamp()) * 1e6)::bigint),
      counts_until = clock_timestamp() + $5 * interval '1 ms',
      kept_until = greatest(c.kept_until, excluded.kept_until)
    where c.v = 1 and (c.state = 0 or c.counts_until <= clock_timestamp()
      and (c.state = 2 or c.owner = excluded.owner or $7))
    returning c.token into taken;
  return json_build_object('token', taken::text, 'seen', seen);
end $_$;

CREATE FUNCTION jobs.cancel_job(job_id bigint) RETURNS text
    LANGUAGE plpgsql
    AS $$
declare
  found_job "jobs".job;
begin
  select * into found_job from "jobs".job j where j.id = job_id for update;
  if not found then return 'tooLate'; end if;
  if found_job.state = 1 then
    update "jobs".job j set cancel_asked = true where j.id = job_id;
    return 'requested';
  end if;
  delete from "jobs".job j where j.id = job_id;
  insert into "jobs".job_log (id, role, kind, outcome, key, token, attempts, crashes, created_at, finished_at)
    values (found_job.id, found_job.role, found_job.kind, 'cancelled', found_job.key, found_job.token,
      found_job.attempts, found_job.crashes, found_job.created_at, clock_timestamp());
  update "jobs".job_key k set expires_at = clock_timestamp() + interval '7 days'
    where k.key = found_job.key and k.job_id = found_job.id;
  return 'cancelled';
end $$;

CREATE FUNCTION jobs.claim_jobs(levels jsonb, most integer, ageing_ms double precision, claimer text, its_call bigint, takes_suspect boolean) RETURNS text
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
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
      select l.role, l.priority, l.lease_ms, l.since, h.run_at - l.priority * ageing_ms * interval '1 ms' as rank
      from level l cross join lateral (select t.run_at from "jobs".job t
        where t.state = 0 and t.crashes = 0 and t.role = l.role and t.priority = l.priority and t.run_at >= l.since
        order by t.run_at, t.id limit 1) h
      order by rank),
    suspect as materialized (
      select x.place, r.lease_ms, x.run_at - x.priority * ageing_ms * interval '1 ms' as rank
      from (select role, min(lease_ms) as lease_ms from level where takes_suspect group by role) r cross join lateral
        (select t.ctid as place, t.run_at, t.priority from "jobs".job t
          where t.state = 0 and t.crashes > 0 and t.role = r.role
          order by t.run_at - t.priority * ageing_ms * interval '1 ms', t.id limit 1 for update skip locked) x
      order by rank limit 1),
    due as materialized (select x.* from suspect x
      where not exists (select from head) or x.rank <= (select min(h.rank) from head h)),
    taken as materialized (
      select x.place, h.lease_ms from head h cross join lateral (select t.ctid as place from "jobs".job t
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
  with claimed as (update "jobs".job t set state = 1, owner = claimer, call = its_call, attempts = t.attempts + 1, claimed_at = clock_timestamp(),
      token = greatest(t.token + 1, (date_part('epoch', clock_timestamp()) * 1e6)::bigint), lease_until = clock_timestamp() + c.lease_ms * interval '1 ms'
    from unnest(places, leases) with ordinality as c(place, lease_ms, ord) where t.ctid = c.place
    returning c.ord, (case when t.uncounted_failures = 0 then json_build_object('id', t.id::text, 'role', t.role, 'kind', t.kind, 'payload', t.payload,
  'priority', t.priority, 'attempt', t.attempts, 'maxAttempts', t.max_attempts, 'crashes', t.crashes,
  'createdMs', date_part('epoch', t.created_at) * 1000, 'readyMs', date_part('epoch', t.run_at) * 1000,
  'token', t.token::text, 'claimedMs', date_part('epoch', t.claimed_at) * 1000, 'traceparent', t.traceparent)
        else json_build_object('id', t.id::text, 'role', t.role, 'kind', t.kind, 'payload', t.payload,
  'priority', t.priority, 'attempt', t.attempts, 'maxAttempts', t.max_attempts, 'crashes', t.crashes,
  'createdMs', date_part('epoch', t.created_at) * 1000, 'readyMs', date_part('epoch', t.run_at) * 1000,
  'token', t.token::text, 'claimedMs', date_part('epoch', t.claimed_at) * 1000, 'traceparent', t.traceparent, 'uncountedFailures', t.uncounted_failures) end) as job)
  select coalesce(json_agg(c.job order by c.ord), '[]') from claimed c into answer;
  return answer;
end $_$;

CREATE FUNCTION jobs.claim_jobs_within(levels jsonb, most integer, ageing_ms double precision, claimer text, its_call bigint, takes_suspect boolean, limited jsonb) RETURNS text
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    AS $$
#variable_conflict use_column
declare
  answer text;
begin
  with level as materialized (select * from jsonb_to_recordset(levels)
    as x(role text, priority smallint, since float8, lease_ms float8)),
room as materialized (select * from "jobs".room_of_roles(limited)),
wanted as materialized (
    select r.role, r.lease_ms, x.role is not null as is_limited, coalesce(m.room, most) as room,
      least(x.running_per_key, x.starts_per_key) as of_key, greatest(x.starts_ms, x.starts_per_key_ms) as kept_ms
    from (select role, min(lease_ms) as lease_ms from level group by role) r
    left join jsonb_to_recordset(limited) as x(role text, running_per_key integer, starts_per_key integer,
      starts_ms float8, starts_per_key_ms float8) on x.role = r.role
    left join room m on m.role = r.role and m.limit_key is null),
plain as materialized (
    select x.id, h.role, x.limit_key, h.lease_ms, h.rank, x.run_at
    from (select l.role, l.priority, l.lease_ms, w.room, coalesce(to_timestamp(l.since), '-infinity') as since,
        f.run_at - l.priority * ageing_ms * interval '1 ms' as rank
      from level l join wanted w on w.role = l.role and w.room > 0 and w.of_key is null
      cross join lateral (select t.run_at from "jobs".job t
        where t.state = 0 and t.crashes = 0 and t.role = l.role and t.priority = l.priority
          and t.run_at >= coalesce(to_timestamp(l.since), '-infinity')
        order by t.run_at, t.id limit 1) f
      order by rank) h
    cross join lateral (select t.id, t.limit_key, t.run_at from "jobs".job t
      where t.state = 0 and t.crashes = 0 and t.role = h.role and t.priority = h.priority and t.run_at >= h.since
      order by t.run_at, t.id limit least(most, h.room) for update skip locked) x),
keyless as materialized (
    select x.id, l.role, null::text as limit_key, l.lease_ms,
      min(x.run_at) over (partition by l.role, l.priority) - l.priority * ageing_ms * interval '1 ms' as rank, x.run_at
    from level l join wanted w on w.role = l.role and w.room > 0 and w.of_key is not null
    cross join lateral (select t.id, t.run_at from "jobs".job t
      where t.state = 0 and t.crashes = 0 and t.limit_key is null and t.id in (select n.id from "jobs".job n
        where n.state = 0 and n.crashes = 0 and n.role = l.role and n.priority = l.priority
        order by n.run_at, n.id limit 100)
      order by t.run_at, t.id limit least(most, w.room) for update skip locked) x),
head as materialized (
    select h.* from (
      select distinct on (w.role, k.limit_key) w.role, k.limit_key, k.priority, w.lease_ms, w.room as of_role,
        least(coalesce(m.room, w.of_key), w.room) as room, k.run_at - k.priority * ageing_ms * interval '1 ms' as rank
      from wanted w cross join lateral "jobs".heads_of_keys(w.role) k
      left join room m on m.role = w.role and m.limit_key = k.limit_key
      where w.of_key is not null and w.room > 0 and coalesce(m.room, w.of_key) > 0
      order by w.role, k.limit_key, rank) h
    order by row_number() over (partition by h.role order by h.rank) > h.of_role, h.rank limit most),
keyed as materialized (
    select x.id, h.role, h.limit_key, h.lease_ms, h.rank, x.run_at
    from head h cross join lateral (select t.id, t.run_at from "jobs".job t
      where t.state = 0 and t.crashes = 0 and t.limit_key is not null and t.role = h.role
        and t.limit_key = h.limit_key and t.priority = h.priority
      order by t.run_at, t.id limit least(most, h.room) for update skip locked) x),
fresh as materialized (select * from plain union all select * from keyless union all select * from keyed),
suspect as materialized (
    select x.id, w.role, x.limit_key, w.lease_ms, x.run_at - x.priority * ageing_ms * interval '1 ms' as rank, x.run_at
    from wanted w cross join lateral (select t.id, t.limit_key, t.run_at, t.priority from "jobs".job t
      where t.state = 0 and t.crashes > 0 and t.role = w.role and not exists (select from room m
        where m.role = t.role and m.limit_key = t.limit_key and m.room <= 0)
      order by t.run_at - t.priority * ageing_ms * interval '1 ms', t.id limit 1 for update of t skip locked) x
    where takes_suspect and w.room > 0 order by rank limit 1),
offered as materialized (
    select f.*, 1 as turn from fresh f union all
    select x.*, case when x.rank <= (select min(f.rank) from fresh f) then 0 else 2 end from suspect x),
counted as materialized (
    select o.*, row_number() over (partition by o.role order by o.turn, o.rank, o.run_at, o.id) as nth,
      row_number() over (partition by o.role, o.limit_key order by o.turn, o.rank, o.run_at, o.id) as nth_of_key
    from offered o),
chosen as materialized (
    select c.id, c.lease_ms, row_number() over (order by c.turn, c.rank, c.run_at, c.id) as ord
    from counted c join wanted w on w.role = c.role
    left join room m on m.role = c.role and m.limit_key = c.limit_key
    where (not w.is_limited or c.nth <= w.room)
      and (w.of_key is null or c.limit_key is null or c.nth_of_key <= coalesce(m.room, w.of_key))
    order by ord limit most),
claimed as (update "jobs".job t set state = 1, owner = claimer, call = its_call, attempts = t.attempts + 1, claimed_at = clock_timestamp(),
      token = greatest(t.token + 1, (date_part('epoch', clock_timestamp()) * 1e6)::bigint),
      lease_until = clock_timestamp() + (select c.lease_ms from chosen c where c.id = t.id) * interval '1 ms'
    where t.id = any (array(select c.id from chosen c))
    returning (select c.ord from chosen c where c.id = t.id) as ord, (case when t.uncounted_failures = 0 then json_build_object('id', t.id::text, 'role', t.role, 'kind', t.kind, 'payload', t.payload,
  'priority', t.priority, 'attempt', t.attempts, 'maxAttempts', t.max_attempts, 'crashes', t.crashes,
  'createdMs', date_part('epoch', t.created_at) * 1000, 'readyMs', date_part('epoch', t.run_at) * 1000,
  'token', t.token::text, 'claimedMs', date_part('epoch', t.claimed_at) * 1000, 'traceparent', t.traceparent)
        else json_build_object('id', t.id::text, 'role', t.role, 'kind', t.kind, 'payload', t.payload,
  'priority', t.priority, 'attempt', t.attempts, 'maxAttempts', t.max_attempts, 'crashes', t.crashes,
  'createdMs', date_part('epoch', t.created_at) * 1000, 'readyMs', date_part('epoch', t.run_at) * 1000,
  'token', t.token::text, 'claimedMs', date_part('epoch', t.claimed_at) * 1000, 'traceparent', t.traceparent, 'uncountedFailures', t.uncounted_failures) end) as job, t.role, t.limit_key),
started as (insert into "jobs".job_start (role, limit_key, n, at, expires_at)
    select c.role, c.limit_key, count(*), clock_timestamp(), clock_timestamp() + w.kept_ms * interval '1 ms'
    from claimed c join wanted w on w.role = c.role where w.kept_ms is not null
    group by c.role, c.limit_key, w.kept_ms),
forgotten as (delete from "jobs".job_start t using wanted w
    where t.role = w.role and w.kept_ms is not null and t.expires_at < statement_timestamp())
  select coalesce(json_agg(c.job order by c.ord), '[]') from claimed c into answer;
  return answer;
end $$;

CREATE FUNCTION jobs.enqueue_job(role text, kind text, payload jsonb, key text DEFAULT NULL::text, priority integer DEFAULT 5, run_at timestamp with time zone DEFAULT NULL::timestamp with time zone, max_attempts integer DEFAULT 3, limit_key text DEFAULT NULL::text) RETURNS TABLE(answer text, id bigint, state text)
    LANGUAGE sql
    AS $$
  select e.answer, e.id, e.state from "jobs".enqueue_jobs(jsonb_build_array(jsonb_strip_nulls(jsonb_build_object(
    'role', role, 'kind', kind, 'key', key, 'priority', priority, 'at', run_at, 'max_attempts', max_attempts,
    'limit_key', limit_key))
    || jsonb_build_object('payload', payload))) e
$$;

CREATE FUNCTION jobs.enqueue_jobs(jobs jsonb) RETURNS TABLE(n integer, answer text, id bigint, state text)
    LANGUAGE plpgsql
    AS $_$
#variable_conflict use_column
declare
  items "jobs".new_job[];
  fresh bigint[];
  answered integer[];
  problem text;
begin
  select format('job %s in the list %s', x.ordinality, x.problem) into problem from (
    select e.ordinality, case
      when jsonb_typeof(e.value) <> 'object' then 'is not a JSON object'
      when e.value - '{role, kind, payload, key, limit_key, priority, run_at, at, after_ms, max_attempts, traceparent, tracestate}'::text[] <> '{}' then format('has the unknown field %s. The fields are role, kind, payload, key, limit_key, priority, run_at, at, after_ms, max_attempts, traceparent',
        (select to_json(left(min(k), 60)) from jsonb_object_keys(e.value - '{role, kind, payload, key, limit_key, priority, run_at, at, after_ms, max_attempts, traceparent, tracestate}'::text[]) k))
      when num_nonnulls(e.value->>'run_at', e.value->>'at', nullif((e.value->>'after_ms')::float8, 0)) > 1
        then 'has more than one of run_at, at and after_ms'
      when e.value @? 'strict $.**{1001} ? (@.type() == "array" || @.type() == "object")'
        then 'has a payload that is nested more than 1000 levels deep'
      end as problem
    from jsonb_array_elements(jobs) with ordinality e) x
  where x.problem is not null limit 1;
  if problem is not null then raise exception '%', problem using errcode = '22023'; end if;
  select array_agg(row(j.n, nextval('"jobs".job_id_seq'), j.role, j.kind, j.payload,
      case when j.key is not null then sha256(convert_to(j.key, 'UTF8')) end,
      case when j.key is not null then sha256(convert_to(concat_ws(E'\n', j.role, j.kind, j.payload::text), 'UTF8')) end,
      coalesce(j.priority, 5),
      greatest(coalesce(j.at, clock_timestamp() + coalesce(j.after_ms, 0) * interval '1 ms'), clock_timestamp()),
      coalesce(j.max_attempts, 3), j.traceparent, j.limit_key)::"jobs".new_job order by j.n)
    into items
    from (select e.ordinality::integer as n, r.* from jsonb_array_elements(jobs) with ordinality e,
      lateral (select (e.value->>'role') as role, (e.value->>'kind') as kind, (e.value->'payload') as payload,
        (e.value->>'key') as key, (e.value->>'priority')::smallint as priority,
        coalesce(e.value->>'run_at', e.value->>'at')::timestamptz as at,
        (e.value->>'after_ms')::float8 as after_ms, (e.value->>'max_attempts')::smallint as max_attempts,
        (e.value->>'limit_key') as limit_key, left(e.value->>'traceparent', 55) as traceparent) r) j;
  if exists (select from jsonb_array_elements(jobs) e where octet_length(e->>'key') > 1000) then
    raise exception 'a key has more than 1000 bytes' using errcode = '22001';
  end if;
  for round in 1..20 loop
    exit when items is null or cardinality(items) = 0;
    delete from "jobs".job_key k using (select d.key from "jobs".job_key d join unnest(items) i on d.key = i.key
      where d.expires_at < clock_timestamp() order by d.key for update of d) x where k.key = x.key;
    with taken as (
      insert into "jobs".job_key (key, role, fingerprint, job_id)
      select x.key, x.role, x.fingerprint, x.id
      from (select distinct on (i.key) i.* from unnest(items) i where i.key is not null order by i.key, i.n) x
      order by x.key on conflict (key) do nothing returning job_id),
    put as (
      insert into "jobs".job (id, role, kind, payload, key, state, priority, run_at, max_attempts, created_at, limit_key,
        traceparent)
      overriding system value
      select i.id, i.role, i.kind, i.payload, i.key, case when i.run_at > clock_timestamp() then 2 else 0 end,
        i.priority, i.run_at, i.max_attempts, least(i.run_at, clock_timestamp()), i.limit_key, i.traceparent
      from unnest(items) i where i.key is null or i.id in (select job_id from taken) order by i.id returning id)
    select coalesce(array_agg(put.id), '{}') into fresh from put;
    -- In this form Postgres hashes the IDs. With "= any" it would walk the array for each job.
    return query select i.n, 'enqueued', i.id, null from unnest(items) i where (i.id in (select unnest(fresh))) is true;
    if cardinality(fresh) = cardinality(items) then return; end if;
    select array_agg(i) into items from unnest(items) i where i.id not in (select unnest(fresh));
    answered := '{}';
    for n, answer, id, state in
      select i.n, case when k.fingerprint = i.fingerprint then 'repeated' else 'conflict' end, k.job_id,
        case when k.fingerprint = i.fingerprint then "jobs".state_of_job(k.job_id) end
      from unnest(items) i join "jobs".job_key k on k.key = i.key
    loop
      return next;
      answered := array_append(answered, n);
    end loop;
    -- A key without an answer has expired since the insert, and is tried again. Another look at the table could see other keys.
    select array_agg(i) into items from unnest(items) i where i.n not in (select unnest(answered));
  end loop;
  return query select i.n, 'conflict', null::bigint, null from unnest(items) i;
end $_$;

CREATE FUNCTION jobs.exchange_jobs(renewals jsonb, settlements jsonb, levels jsonb, most integer, ageing_ms double precision, claimer text, its_call bigint, takes_suspect boolean, limited jsonb, OUT renewed text, OUT settled text, OUT claimed text) RETURNS record
    LANGUAGE plpgsql
    AS $$
begin
  if levels is null then
    claimed := '[]';
  elsif limited is null then
    claimed := "jobs".claim_jobs(levels, most, ageing_ms, claimer, its_call, takes_suspect);
  else
    claimed := "jobs".claim_jobs_within(levels, most, ageing_ms, claimer, its_call, takes_suspect, limited);
  end if;
  renewed := case when renewals is null then '[]' else "jobs".renew_jobs(renewals) end;
  settled := case when settlements is null then '[]' else "jobs".settle_jobs(settlements) end;
end $$;

CREATE FUNCTION jobs.heads_of_keys(of_role text) RETURNS TABLE(limit_key text, priority smallint, run_at timestamp with time zone)
    LANGUAGE plpgsql
    AS $$
#variable_conflict use_column
declare
  h record;
begin
  select j.limit_key, j.priority, j.run_at into h from "jobs".job j
    where j.state = 0 and j.crashes = 0 and j.limit_key is not null and j.role = of_role
    order by j.limit_key, j.priority, j.run_at, j.id limit 1;
  while h.limit_key is not null loop
    limit_key := h.limit_key;
    priority := h.priority;
    run_at := h.run_at;
    return next;
    select j.limit_key, j.priority, j.run_at into h from "jobs".job j
      where j.state = 0 and j.crashes = 0 and j.limit_key is not null and j.role = of_role
        and (j.limit_key, j.priority) > (h.limit_key, h.priority)
      order by j.limit_key, j.priority, j.run_at, j.id limit 1;
  end loop;
end $$;

CREATE FUNCTION jobs.renew_jobs(renewals jsonb) RETURNS text
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
#variable_conflict use_column
declare
  places tid[];
  ns integer[];
  leases float8[];
  answer text;
begin
  select array_agg(h.place), array_agg(h.n), array_agg(h.lease_ms) into places, ns, leases
    from (select r.*, t.place
    from jsonb_to_recordset(renewals) as r(n integer, id bigint, token bigint, lease_ms float8) cross join lateral
      (select t.ctid as place from "jobs".job t where t.id = r.id and t.token = r.token and t.state = 1 for update) t
    order by r.id) h;
  with renewed as (update "jobs".job t set lease_until = clock_timestamp() + r.lease_ms * interval '1 ms'
    from unnest(places, ns, leases) as r(place, n, lease_ms) where t.ctid = r.place
    returning r.n, t.cancel_asked as "cancelAsked")
  select coalesce(json_agg(r), '[]') from renewed r into answer;
  return answer;
end $$;

CREATE FUNCTION jobs.room_of_roles(limits jsonb) RETURNS TABLE(role text, limit_key text, room bigint)
    LANGUAGE plpgsql
    AS $$
#variable_conflict use_column
declare
  one text;
begin
  -- At these levels the count would use a snapshot from before the lock, and a function cannot change its level.
  if current_setting('transaction_isolation') in ('repeatable read', 'serializable') then
    raise exception 'default_transaction_isolation is %; accepted for a worker with limits: read committed',
      current_setting('transaction_isolation');
  end if;
  for one in select x.role from jsonb_to_recordset(limits) as x(role text, running integer, running_per_key integer, starts integer,
  starts_ms float8, starts_per_key integer, starts_per_key_ms float8) order by x.role loop
    perform pg_advisory_xact_lock(hashtextextended('jobs limits ' || one, 0));
  end loop;
  return query
  with l as (select * from jsonb_to_recordset(limits) as x(role text, running integer, running_per_key integer, starts integer,
  starts_ms float8, starts_per_key integer, starts_per_key_ms float8)),
  running as (select j.role, j.limit_key, count(*) as n from "jobs".job j
    where j.state = 1 and j.role in (select l.role from l) group by 1, 2),
  started as (select t.role, t.limit_key,
      sum(t.n) filter (where t.at > clock_timestamp() - l.starts_ms * interval '1 ms') as of_role,
      sum(t.n) filter (where t.at > clock_timestamp() - l.starts_per_key_ms * interval '1 ms') as of_key
    from "jobs".job_start t join l on l.role = t.role group by 1, 2)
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
end $$;

CREATE FUNCTION jobs.sample_jobs() RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog'
    AS $$
  insert into "jobs".job_sample (at, backlog, xid)
  select date_trunc('minute', clock_timestamp()),
    (select count(*) from (select from "jobs".job j where j.state = 0 limit 10001) x),
    pg_snapshot_xmax(pg_current_snapshot())::text::bigint
  where not exists (select from "jobs".job_sample x where x.at = date_trunc('minute', clock_timestamp()))
  on conflict (at) do nothing;
  delete from "jobs".job_sample x where x.at < clock_timestamp() - interval '1 day'
$$;

CREATE FUNCTION jobs.settle_jobs(settlements jsonb) RETURNS text
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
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
    from (select r.*, t.place
    from jsonb_to_recordset(settlements) as r(n integer, id bigint, token bigint, ending text, delay_ms float8, counts boolean, error jsonb) cross join lateral
      (select t.ctid as place from "jobs".job t where t.id = r.id and t.token = r.token and t.state = 1 for update) t
    order by r.id) h;
  with ended as (delete from "jobs".job t
      using unnest(places, ns, endings, counted, errors) as s(place, n, ending, counts, error)
    where t.ctid = s.place and (s.ending in ('done', 'dead', 'cancelled') or t.cancel_asked
  or (s.ending = 'failed' and s.counts and t.attempts >= t.max_attempts))
    returning s.n, case when s.ending in ('done', 'dead') then s.ending
  when s.ending = 'cancelled' or t.cancel_asked then 'cancelled' else 'dead' end as outcome, s.error as why, t.*),
  kept as (update "jobs".job t set
      state = case when s.ending = 'failed' and s.delay_ms > 0 then 2 else 0 end,
      attempts = t.attempts - case when s.ending = 'failed' and s.counts then 0 else 1 end,
      uncounted_failures = case when s.ending <> 'failed' then t.uncounted_failures
        when s.counts then 0 else t.uncounted_failures + 1 end,
      error = case when s.ending = 'failed' then s.error else t.error end,
      run_at = case when s.ending = 'failed' then clock_timestamp() + s.delay_ms * interval '1 ms' else t.run_at end
    from unnest(places, ns, endings, delays, counted, errors) as s(place, n, ending, delay_ms, counts, error)
    where t.ctid = s.place and not (s.ending in ('done', 'dead', 'cancelled') or t.cancel_asked
  or (s.ending = 'failed' and s.counts and t.attempts >= t.max_attempts))
    returning s.n, case t.state when 2 then 'waiting' else 'ready' end as state),
  logged as (insert into "jobs".job_log
    (id, role, kind, outcome, key, token, attempts, crashes, picked_up_ms, ran_ms, created_at, finished_at)
    select e.id, e.role, e.kind, e.outcome, e.key, e.token, e.attempts, e.crashes,
      (date_part('epoch', e.claimed_at - e.run_at) * 1000)::bigint,
      (date_part('epoch', clock_timestamp() - e.claimed_at) * 1000)::bigint, e.created_at, clock_timestamp()
    from ended e),
died as (insert into "jobs".job_dead (id, role, code, text, died_at, job)
    select e.id, e.role, coalesce(e.why->>'code', ''), coalesce(e.why->>'text', ''), clock_timestamp(),
      to_jsonb(e) - array['n', 'why', 'outcome']
    from ended e where e.outcome = 'dead'),
freed as (update "jobs".job_key k set expires_at = clock_timestamp() + interval '7 days'
    from ended e where k.key = e.key and k.job_id = e.id and e.outcome <> 'dead')
  select coalesce(json_agg(x), '[]')
    from (select n, outcome as state from ended union all select n, state from kept) x into answer;
  return answer;
end $$;

CREATE FUNCTION jobs.state_of_job(job_id bigint) RETURNS text
    LANGUAGE sql STABLE
    AS $_$
  select coalesce(
    (select case j.state when 0 then 'ready' when 1 then 'running' else 'waiting' end from "jobs".job j where j.id = $1),
    (select 'dead' from "jobs".job_dead d where d.id = $1),
    (select g.outcome from "jobs".job_log g where g.id = $1 order by g.finished_at desc limit 1),
    'done')
$_$;

CREATE FUNCTION outbox.outbox_check(topic text, id text, sequence_key text, attributes jsonb, ordering_key text) RETURNS void
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
declare
  max_attributes integer := 100 - case when sequence_key is null then 1 else 4 end;
  problem text := case
    when topic is null or topic !~ '^(projects/[^/[:space:]]+/topics/)?(?![Gg][Oo][Oo][Gg])[A-Za-z][A-Za-z0-9_.~+%-]{2,254}$' then format(
      'The topic (aggregate_type) is %L. Expected: a topic ID or projects/PROJECT/topics/ID. An ID has 3 to 255 letters, '
      'digits or "-_.~+%%", starts with a letter, and does not start with "goog"', left(topic, 300))
    when octet_length(convert_to(id, 'UTF8')) not between 1 and 1024
      then 'The id must have 1 to 1024 bytes'
    when octet_length(convert_to(sequence_key, 'UTF8')) not between 1 and 1024
      then 'The sequence key (aggregate_type:aggregate_id) must have 1 to 1024 bytes'
    when octet_length(convert_to(ordering_key, 'UTF8')) not between 1 and 1024
      then 'The ordering key must have 1 to 1024 bytes'
    when jsonb_typeof(attributes) <> 'object' then 'The attributes must be a JSON object of strings'
  end;
begin
  if problem is null and (select count(*) from jsonb_object_keys(attributes)) > max_attributes then
    problem := format('The message may have at most %s attributes besides those that the outbox adds', max_attributes);
  end if;
  if problem is null then
    select format('The attribute %L %s', left(a.key, 80), a.fault) into problem from (
      select e.key, case
        when jsonb_typeof(e.value) <> 'string' then 'must be a string'
        when octet_length(convert_to(e.key, 'UTF8')) not between 1 and 256
          then 'must have a name of 1 to 256 bytes'
        when octet_length(convert_to(e.value #>> '{}', 'UTF8')) > 1024
          then 'may have at most 1024 bytes'
        when e.key ~ '^[Gg][Oo][Oo][Gg]' then 'starts with "goog", which Pub/Sub reserves'
        when e.key = any ('{dedupId,sequence,sequenceKey,sequenceEpoch}'::text[]) then 'is set by the outbox. Pass id or sequence_key instead'
        when sequence_key is not null and e.key = any ('{dedupId,delay,deliverAt,scheduleKey,cancel,sequence,sequenceKey,sequenceEpoch}'::text[])
          then 'cannot be combined with sequence_key, because a delayed message would block its stream'
      end as fault from jsonb_each(attributes) e) a
    where a.fault is not null limit 1;
  end if;
  if problem is not null then raise exception '%.', problem using errcode = 'invalid_parameter_value'; end if;
end $_$;

CREATE FUNCTION outbox.outbox_discard() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
begin
  delete from "outbox".outbox where ctid = new.ctid;
  return null;
end $$;

CREATE FUNCTION outbox.outbox_hash(kind text, name text) RETURNS bytea
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
  select sha256(convert_to(octet_length(convert_to(kind, 'UTF8')) || ':' || kind || octet_length(convert_to(name, 'UTF8')) || ':' || name, 'UTF8'))
$$;

CREATE FUNCTION outbox.outbox_insert() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
declare
  missing text := case
    when coalesce(new.id, '') = '' then 'id'
    when coalesce(new.aggregate_type, '') = '' then 'aggregate_type'
    when coalesce(new.aggregate_id, '') = '' then 'aggregate_id'
    when coalesce(new.type, '') = '' then 'type'
    when new.payload is null then 'payload'
  end;
  stream text := new.aggregate_type || ':' || new.aggregate_id;
begin
  if missing is not null then
    raise exception 'The outbox column "%" must not be null or empty.', missing
      using errcode = 'not_null_violation', column = missing;
  end if;
  if ("outbox".outbox_send(new.aggregate_type, new.payload, new.id, stream, jsonb_build_object('type', new.type),
    stream)).is_repeat then
    return null;
  end if;
  return new;
end $$;

CREATE TABLE outbox.outbox_counter (
    key text NOT NULL,
    epoch text NOT NULL,
    next bigint NOT NULL,
    outboxed bigint NOT NULL,
    topic text,
    alias text,
    name text
);

CREATE FUNCTION outbox.outbox_lock_counter(topic text, own_key text) RETURNS outbox.outbox_counter
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
#variable_conflict use_variable
declare
  topic_id text := reverse(split_part(reverse(topic), '/', 1));
  bare_key text := own_key;
  counter_key text;
  counter_name text;
  spellings text[];
  head "outbox".outbox_counter;
begin
  while starts_with(bare_key, topic || ':') or starts_with(bare_key, topic_id || ':') loop
    bare_key := substr(bare_key, length(case when starts_with(bare_key, topic || ':') then topic else topic_id end) + 2);
  end loop;
  counter_name := topic_id || ':' || bare_key;
  spellings := array[own_key, counter_name, bare_key, topic || ':' || bare_key, topic_id || ':' || counter_name];
  loop
    select c.key into counter_key from "outbox".outbox_counter c where c.key = own_key and (c.topic in (topic, topic_id) or topic = topic_id and reverse(split_part(reverse(c.topic), '/', 1)) = topic_id);
    if not found then
    select c.key into counter_key from "outbox".outbox_counter c,
      lateral (select coalesce(c.topic, (select r.topic from "outbox".outbox_row r
        where r.key = c.key and r.epoch = c.epoch and r.number = c.outboxed)) as topic) known
    where c.key = any (spellings) and case
      when c.key = own_key then coalesce((known.topic in (topic, topic_id) or topic = topic_id and reverse(split_part(reverse(known.topic), '/', 1)) = topic_id), true)
      when topic <> topic_id and starts_with(own_key, topic || ':') then known.topic = topic
      else coalesce((known.topic in (topic, topic_id) or topic = topic_id and reverse(split_part(reverse(known.topic), '/', 1)) = topic_id), c.key <> bare_key) end
    order by c.alias is distinct from own_key, array_position(spellings, c.key) limit 1;
    end if;
    if counter_key is null and exists (select from "outbox".outbox_counter c where c.key = own_key
      and not (coalesce(c.topic, (select r.topic from "outbox".outbox_row r
        where r.key = c.key and r.epoch = c.epoch and r.number = c.outboxed)) in (topic, topic_id) or topic = topic_id and reverse(split_part(reverse(coalesce(c.topic, (select r.topic from "outbox".outbox_row r
        where r.key = c.key and r.epoch = c.epoch and r.number = c.outboxed))), '/', 1)) = topic_id)) then
      if octet_length(convert_to(topic_id || ':' || own_key, 'UTF8')) > 1024 then
        raise exception 'Another topic uses this sequence key, so TOPIC:KEY must have at most 1024 bytes. Shorten the key.'
          using errcode = 'invalid_parameter_value';
      end if;
      return "outbox".outbox_lock_counter(topic, topic_id || ':' || own_key);
    end if;
    counter_key := coalesce(counter_key, own_key);
    -- The low-level outbox takes only this lock.
    perform pg_advisory_xact_lock(hashtextextended('outbox ' || counter_key, 1));
    select * into head from "outbox".outbox_counter c where c.key = counter_key for update;
    if not found then
      insert into "outbox".outbox_counter (key, epoch, next, outboxed, topic, name)
        values (counter_key, gen_random_uuid(), 1, 0, topic, counter_name) on conflict do nothing returning * into head;
      exit when found;
      -- The next search finds the counter with this name, unless its topic is in another project.
      counter_name := null;
    else
      exit when coalesce((head.topic in (topic, topic_id) or topic = topic_id and reverse(split_part(reverse(head.topic), '/', 1)) = topic_id), true);
    end if;
  end loop;
  if head.topic is null or head.alias is null and head.key <> own_key then
    update "outbox".outbox_counter c set topic = coalesce(c.topic, topic), alias = coalesce(c.alias, nullif(own_key, c.key))
      where c.key = head.key;
  end if;
  return head;
end $$;

CREATE FUNCTION outbox.outbox_number() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
declare
  unnumbered_key text := 'unnumbered:' || pg_current_xact_id()::text;
  head "outbox".outbox_counter;
  stream_key text;
  row_ids text[];
  row_id text;
begin
  if (select r.key from "outbox".outbox_row r where r.id = new.id) is distinct from unnumbered_key then
    return null;
  end if;
  for stream_key, row_ids in select r.epoch, array_agg(r.id order by r.number) from "outbox".outbox_row r
    where r.key = unnumbered_key and r.after is null group by r.epoch order by r.epoch
  loop
    loop
      insert into "outbox".outbox_counter (key, epoch, next, outboxed) values (stream_key, gen_random_uuid(), 1, 0)
        on conflict (key) do nothing;
      select * into head from "outbox".outbox_counter c where c.key = stream_key for update;
      exit when found;
    end loop;
    foreach row_id in array row_ids loop
      update "outbox".outbox_row r set key = stream_key, epoch = head.epoch, number = head.next, after = head.outboxed,
        shard = get_byte("outbox".outbox_hash('shard', format('[%s,%s]', to_json(stream_key), to_json(head.epoch))), 3) % 16 where r.id = row_id;
      head.outboxed := head.next;
      head.next := head.next + 1;
    end loop;
    update "outbox".outbox_counter c set next = head.next, outboxed = head.outboxed where c.key = stream_key;
  end loop;
  return null;
end $$;

CREATE FUNCTION outbox.outbox_send(topic text, payload anycompatible, id text DEFAULT NULL::text, sequence_key text DEFAULT NULL::text, attributes jsonb DEFAULT NULL::jsonb, ordering_key text DEFAULT NULL::text, OUT number bigint, OUT is_repeat boolean) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
#variable_conflict use_variable
declare
  head "outbox".outbox_counter;
  earlier "outbox".outbox_row;
  stream_key text;
  locked_keys text;
  key_mark text;
  max_keys bigint;
  can_defer boolean;
  row_id text;
  now_ms bigint;
  header jsonb;
  header_bytes integer;
  data bytea;
  stored bytea;
begin
  if payload is null then
    raise exception 'The payload is null. Pass an empty string for a message without data.'
      using errcode = 'null_value_not_allowed';
  elsif pg_typeof(payload) = 'bytea'::regtype then
    data := payload;
  elsif pg_typeof(payload) = any ('{json,jsonb,text,varchar}'::regtype[]) then
    data := convert_to(payload::text, 'UTF8');
  else
    raise exception 'The payload has the type %. Expected: json, jsonb, text or bytea.', pg_typeof(payload)
      using errcode = 'datatype_mismatch';
  end if;
  id := coalesce(id, gen_random_uuid()::text);
  attributes := coalesce(attributes, '{}');
  perform "outbox".outbox_check(topic, id, sequence_key, attributes, ordering_key);
  row_id := translate(encode("outbox".outbox_hash('outbox sql', id), 'base64'), '+/=', '-_');
  attributes := attributes || jsonb_build_object('dedupId', id);
  if sequence_key is not null then
    locked_keys := coalesce(current_setting('pubsub_guarantees.locked_keys', true), '');
    key_mark := left(encode(sha256(convert_to(topic || ':' || sequence_key, 'UTF8')), 'hex'), 8) || ',';
    if strpos(locked_keys collate "C", key_mark) = 0 then
      max_keys := current_setting('max_locks_per_transaction')::bigint * current_setting('max_connections')::bigint / 2;
      if octet_length(locked_keys) / octet_length(key_mark) >= max_keys then
        raise exception 'One transaction may write to at most % sequence keys (aggregates). Commit in smaller batches.',
          max_keys using errcode = 'program_limit_exceeded';
      end if;
      perform set_config('pubsub_guarantees.locked_keys', locked_keys || key_mark, true);
    end if;
    head := "outbox".outbox_lock_counter(topic, sequence_key);
    stream_key := head.key;
    attributes := attributes
      || jsonb_build_object('sequence', head.next::text, 'sequenceKey', head.key, 'sequenceEpoch', head.epoch);
  else
    stream_key := 'ordering_key:' || reverse(split_part(reverse(topic), '/', 1)) || ':' || coalesce(ordering_key,
      case when attributes ->> 'originPublishTime' is null then nullif(attributes ->> 'scheduleKey', '') end);
    if stream_key is not null then
    can_defer := current_setting('transaction_isolation') <> 'serializable';
    if can_defer and has_table_privilege('pg_catalog.pg_trigger', 'select') then
      can_defer := exists (select from pg_trigger t
        where t.tgrelid = '"outbox".outbox_row'::regclass and t.tgname = 'outbox_number' and (t.tgenabled = 'A'
          or t.tgenabled = 'O' and current_setting('session_replication_role') <> 'replica'));
    end if;
    if can_defer then
    if current_setting('transaction_isolation') = 'repeatable read' then
      insert into "outbox".outbox_counter select * from "outbox".outbox_counter c where c.key = stream_key
        on conflict (key) do nothing;
    end if;
    -- The caller may have made all constraints immediate.
    set constraints "outbox".outbox_number deferred;
    head.key := 'unnumbered:' || pg_current_xact_id()::text;
    head.epoch := stream_key;
    head.next := nextval('"outbox".outbox_write');
    else
    loop
      insert into "outbox".outbox_counter (key, epoch, next, outboxed) values (stream_key, gen_random_uuid(), 1, 0)
        on conflict (key) do nothing;
      select * into head from "outbox".outbox_counter c where c.key = stream_key for update;
      exit when found;
    end loop;
    end if;
    end if;
  end if;

  now_ms := floor(extract(epoch from clock_timestamp()) * 1000);
  header := jsonb_strip_nulls(jsonb_build_object('id', row_id, 'publishTimeMs', now_ms, 'attributes', attributes,
    'orderingKey', ordering_key));
  stored := convert_to(header::text, 'UTF8');
  stored := decode('01', 'hex') || int4send(octet_length(stored)) || stored || data;
  if octet_length(stored) > 1040000 then
    raise exception 'The payload and attributes take % bytes. The outbox accepts at most 1040000.',
      octet_length(stored) using errcode = 'program_limit_exceeded';
  end if;

  insert into "outbox".outbox_row (id, topic, message, key, epoch, number, after, slot_count, shard, created_ms, due_ms)
    values (row_id, topic, stored, head.key, head.epoch, head.next, head.outboxed, 1,
      case when head.key = stream_key then get_byte("outbox".outbox_hash('shard', format('[%s,%s]', to_json(stream_key), to_json(head.epoch))), 3) % 16
        else get_byte("outbox".outbox_hash('shard', row_id), 3) % 16 end, now_ms, now_ms)
    on conflict on constraint outbox_row_pkey do nothing;
  is_repeat := not found;
  if not is_repeat then
    number := case when sequence_key is not null then head.next end;
    if head.key = stream_key then
      update "outbox".outbox_counter c set next = head.next + 1, outboxed = head.next where c.key = stream_key;
    end if;
    return;
  end if;

  select * into strict earlier from "outbox".outbox_row r where r.id = row_id;
  if earlier.message = decode('00000000027b7d', 'hex') then
    number := case when sequence_key is not null then earlier.number end;
    return;
  end if;
  header_bytes := get_byte(earlier.message, 2) * 65536 + get_byte(earlier.message, 3) * 256 + get_byte(earlier.message, 4);
  header := convert_from(substr(earlier.message, 6, header_bytes), 'UTF8')::jsonb;
  if (earlier.topic, substr(earlier.message, 6 + header_bytes), header ->> 'orderingKey',
      (header -> 'attributes') - '{sequence,sequenceKey,sequenceEpoch,traceparent,tracestate}'::text[])
    is distinct from (topic, data, ordering_key, attributes - '{sequence,sequenceKey,sequenceEpoch,traceparent,tracestate}'::text[])
    or array_position(array[sequence_key, attributes ->> 'sequenceKey'], header -> 'attributes' ->> 'sequenceKey') is null
  then
    raise exception 'The outbox already has a different message with this id. Give each message its own id.'
      using errcode = 'unique_violation', detail = format('The id is %L.', id);
  end if;
  number := header -> 'attributes' ->> 'sequence';
end $$;

CREATE FUNCTION outbox.outbox_take_place(stream_key text) RETURNS TABLE(key text, epoch text, number bigint, after bigint, shard integer)
    LANGUAGE plpgsql ROWS 1
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
#variable_conflict use_column
declare
  head "outbox".outbox_counter;
  can_defer boolean;
begin
    can_defer := current_setting('transaction_isolation') <> 'serializable';
    if can_defer and has_table_privilege('pg_catalog.pg_trigger', 'select') then
      can_defer := exists (select from pg_trigger t
        where t.tgrelid = '"outbox".outbox_row'::regclass and t.tgname = 'outbox_number' and (t.tgenabled = 'A'
          or t.tgenabled = 'O' and current_setting('session_replication_role') <> 'replica'));
    end if;
    if can_defer then
    if current_setting('transaction_isolation') = 'repeatable read' then
      insert into "outbox".outbox_counter select * from "outbox".outbox_counter c where c.key = stream_key
        on conflict (key) do nothing;
    end if;
    -- The caller may have made all constraints immediate.
    set constraints "outbox".outbox_number deferred;
    head.key := 'unnumbered:' || pg_current_xact_id()::text;
    head.epoch := stream_key;
    head.next := nextval('"outbox".outbox_write');
    else
    loop
      insert into "outbox".outbox_counter (key, epoch, next, outboxed) values (stream_key, gen_random_uuid(), 1, 0)
        on conflict (key) do nothing;
      select * into head from "outbox".outbox_counter c where c.key = stream_key for update;
      exit when found;
    end loop;
    end if;
    if head.key = stream_key then
      update "outbox".outbox_counter c set next = head.next + 1, outboxed = head.next where c.key = stream_key;
    end if;
  return query select head.key, head.epoch, head.next, head.outboxed, get_byte("outbox".outbox_hash('shard', format('[%s,%s]', to_json(stream_key), to_json(head.epoch))), 3) % 16;
end $$;

CREATE FUNCTION sagas.saga_now_ms() RETURNS bigint
    LANGUAGE sql
    AS $$
      select floor(extract(epoch from clock_timestamp()) * 1000)::bigint
    $$;

CREATE TABLE claims.claim (
    key text NOT NULL COLLATE pg_catalog."C",
    token bigint NOT NULL,
    counts_until timestamp with time zone NOT NULL,
    kept_until timestamp with time zone NOT NULL,
    v smallint DEFAULT 1 NOT NULL,
    state smallint NOT NULL,
    owner text NOT NULL,
    fingerprint text NOT NULL,
    message_id text NOT NULL,
    CONSTRAINT claim_counts_until_check CHECK (isfinite(counts_until)),
    CONSTRAINT claim_state_check CHECK (((state >= 0) AND (state <= 2)))
)
WITH (fillfactor='90', autovacuum_vacuum_scale_factor='0.01', autovacuum_vacuum_threshold='1000', autovacuum_vacuum_cost_delay='0');

CREATE TABLE claims.claim_version (
    v integer NOT NULL,
    at timestamp with time zone NOT NULL
);

CREATE SEQUENCE inbox.inbox_revision
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;

CREATE TABLE inbox.inbox_message (
    key text NOT NULL COLLATE pg_catalog."C",
    v smallint DEFAULT 1 NOT NULL,
    state smallint NOT NULL,
    owner text NOT NULL,
    fingerprint text NOT NULL,
    message_id text NOT NULL,
    lease_ms bigint NOT NULL,
    retention_ms bigint NOT NULL,
    nonce integer DEFAULT 0 NOT NULL,
    since_ms bigint NOT NULL,
    expires_ms bigint NOT NULL,
    revision bigint DEFAULT nextval('inbox.inbox_revision'::regclass) NOT NULL,
    CONSTRAINT inbox_message_state_check CHECK (((state >= 0) AND (state <= 1)))
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0.01', autovacuum_vacuum_threshold='1000', autovacuum_vacuum_cost_delay='0');

CREATE TABLE inbox.inbox_version (
    v integer NOT NULL,
    at timestamp with time zone NOT NULL
);

CREATE TABLE jobs.job (
    id bigint NOT NULL,
    v smallint DEFAULT 1 NOT NULL,
    role jobs.job_name NOT NULL,
    kind jobs.job_name NOT NULL,
    payload jobs.job_payload NOT NULL,
    key bytea,
    state jobs.job_state NOT NULL,
    priority jobs.job_priority DEFAULT 5 NOT NULL,
    run_at timestamp with time zone NOT NULL,
    attempts smallint DEFAULT 0 NOT NULL,
    crashes smallint DEFAULT 0 NOT NULL,
    max_attempts jobs.job_attempts DEFAULT 3 NOT NULL,
    token bigint DEFAULT 0 NOT NULL,
    owner text,
    call bigint,
    claimed_at timestamp with time zone,
    lease_until timestamp with time zone,
    cancel_asked boolean DEFAULT false NOT NULL,
    error jsonb,
    traceparent text,
    created_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    limit_key jobs.job_limit_key,
    uncounted_failures integer DEFAULT 0 NOT NULL
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0.01', autovacuum_vacuum_threshold='1000', autovacuum_vacuum_cost_delay='0');

CREATE TABLE jobs.job_dead (
    id bigint NOT NULL,
    role text NOT NULL,
    code text NOT NULL,
    text text NOT NULL,
    died_at timestamp with time zone NOT NULL,
    job jsonb NOT NULL
);

CREATE TABLE jobs.job_grant (
    account text NOT NULL,
    role text NOT NULL
);

ALTER TABLE jobs.job ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME jobs.job_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);

CREATE TABLE jobs.job_key (
    key bytea NOT NULL,
    role text NOT NULL,
    fingerprint bytea NOT NULL,
    job_id bigint NOT NULL,
    expires_at timestamp with time zone
);

CREATE TABLE jobs.job_log (
    id bigint NOT NULL,
    role text NOT NULL,
    kind text NOT NULL,
    outcome text NOT NULL,
    key bytea,
    token bigint NOT NULL,
    attempts smallint NOT NULL,
    crashes smallint NOT NULL,
    picked_up_ms bigint,
    ran_ms bigint,
    created_at timestamp with time zone NOT NULL,
    finished_at timestamp with time zone NOT NULL
);

ALTER TABLE ONLY jobs.job_log REPLICA IDENTITY FULL;

CREATE TABLE jobs.job_recurrence (
    role text NOT NULL,
    name text NOT NULL,
    cron text NOT NULL,
    made_at timestamp with time zone NOT NULL
);

CREATE TABLE jobs.job_sample (
    at timestamp with time zone NOT NULL,
    backlog integer NOT NULL,
    xid bigint NOT NULL
);

CREATE TABLE jobs.job_start (
    role text NOT NULL,
    limit_key text COLLATE pg_catalog."C",
    n integer NOT NULL,
    at timestamp with time zone NOT NULL,
    expires_at timestamp with time zone NOT NULL
);

ALTER TABLE ONLY jobs.job_start REPLICA IDENTITY FULL;

CREATE TABLE jobs.job_version (
    v integer NOT NULL,
    at timestamp with time zone NOT NULL
);

CREATE UNLOGGED TABLE outbox.outbox (
    id text DEFAULT (gen_random_uuid())::text,
    aggregate_type text,
    aggregate_id text,
    type text,
    payload json
);

CREATE TABLE outbox.outbox_bound (
    one boolean DEFAULT true NOT NULL,
    bound_ms bigint NOT NULL,
    CONSTRAINT outbox_bound_one_check CHECK (one)
);

CREATE SEQUENCE outbox.outbox_write
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;

CREATE TABLE outbox.outbox_row (
    id text NOT NULL COLLATE pg_catalog."C",
    topic text NOT NULL,
    message bytea NOT NULL,
    key text,
    epoch text,
    number bigint,
    after bigint,
    payload jsonb,
    slot_group text COLLATE pg_catalog."C",
    slot_count integer NOT NULL,
    shard smallint NOT NULL,
    state smallint DEFAULT 0 NOT NULL,
    created_ms bigint NOT NULL,
    due_ms bigint,
    owner text,
    until_ms bigint DEFAULT 0 NOT NULL,
    attempts integer DEFAULT 0 NOT NULL,
    next_try_ms bigint DEFAULT 0 NOT NULL,
    failure jsonb,
    sent_ms bigint,
    version bigint DEFAULT nextval('outbox.outbox_write'::regclass) NOT NULL
);

CREATE TABLE outbox.outbox_stream (
    key text NOT NULL,
    epoch text NOT NULL,
    sent bigint NOT NULL,
    owner text,
    until_ms bigint NOT NULL,
    attempts integer NOT NULL,
    next_try_ms bigint NOT NULL,
    blocked jsonb,
    parked_ms bigint,
    watch_due_ms bigint,
    version bigint DEFAULT nextval('outbox.outbox_write'::regclass) NOT NULL
);

CREATE TABLE outbox.outbox_version (
    v integer NOT NULL,
    at timestamp with time zone NOT NULL
);

CREATE TABLE sagas.saga (
    id text NOT NULL COLLATE pg_catalog."C",
    v smallint DEFAULT 1 NOT NULL,
    consumer text NOT NULL,
    saga text NOT NULL,
    saga_id text NOT NULL,
    state text NOT NULL,
    version integer NOT NULL,
    started_ms bigint NOT NULL,
    instance json NOT NULL,
    written_ms bigint NOT NULL,
    wake text COLLATE pg_catalog."C",
    by_state text NOT NULL COLLATE pg_catalog."C",
    expires_ms bigint
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0.01', autovacuum_vacuum_threshold='1000', autovacuum_vacuum_cost_delay='0');

CREATE TABLE sagas.saga_step (
    id text NOT NULL COLLATE pg_catalog."C",
    v smallint DEFAULT 1 NOT NULL,
    consumer text NOT NULL,
    saga text NOT NULL,
    saga_id text NOT NULL,
    step text NOT NULL,
    state text NOT NULL,
    reply text NOT NULL,
    code text,
    body text,
    written_ms bigint NOT NULL,
    expires_ms bigint NOT NULL
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0.01', autovacuum_vacuum_threshold='1000', autovacuum_vacuum_cost_delay='0');

CREATE TABLE sagas.saga_trace (
    id text NOT NULL COLLATE pg_catalog."C",
    v smallint DEFAULT 1 NOT NULL,
    correlation_id text NOT NULL,
    began_ms bigint,
    ended_ms bigint,
    ending text,
    expires_ms bigint NOT NULL,
    CONSTRAINT saga_trace_ending_check CHECK ((ending = ANY (ARRAY['completed'::text, 'compensated'::text])))
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0.01', autovacuum_vacuum_threshold='1000', autovacuum_vacuum_cost_delay='0');

CREATE TABLE sagas.saga_trace_row (
    id text NOT NULL COLLATE pg_catalog."C",
    v smallint DEFAULT 1 NOT NULL,
    trace text NOT NULL COLLATE pg_catalog."C",
    consumer text NOT NULL,
    dedup_id text NOT NULL,
    causation_id text,
    outcome text NOT NULL,
    sent json NOT NULL,
    at_ms bigint NOT NULL,
    expires_ms bigint NOT NULL
);

CREATE TABLE sagas.saga_version (
    v integer NOT NULL,
    at timestamp with time zone NOT NULL
);

INSERT INTO claims.claim_version (v, at) VALUES (1, '2027-01-10 07:31:48.521564+00');

INSERT INTO inbox.inbox_version (v, at) VALUES (1, '2027-01-10 07:31:48.537427+00');

INSERT INTO jobs.job_version (v, at) VALUES (1, '2027-01-10 07:31:48.679669+00');
INSERT INTO jobs.job_version (v, at) VALUES (2, '2027-01-10 07:31:48.688009+00');
INSERT INTO jobs.job_version (v, at) VALUES (3, '2027-01-10 07:31:48.713223+00');
INSERT INTO jobs.job_version (v, at) VALUES (4, '2027-01-10 07:31:48.724081+00');
INSERT INTO jobs.job_version (v, at) VALUES (5, '2027-01-10 07:31:48.73932+00');

INSERT INTO outbox.outbox_version (v, at) VALUES (1, '2027-01-10 07:31:48.562996+00');
INSERT INTO outbox.outbox_version (v, at) VALUES (2, '2027-01-10 07:31:48.572256+00');
INSERT INTO outbox.outbox_version (v, at) VALUES (3, '2027-01-10 07:31:48.582195+00');
INSERT INTO outbox.outbox_version (v, at) VALUES (4, '2027-01-10 07:31:48.596018+00');
INSERT INTO outbox.outbox_version (v, at) VALUES (5, '2027-01-10 07:31:48.602577+00');

INSERT INTO sagas.saga_version (v, at) VALUES (1, '2027-01-10 07:31:48.63116+00');

SELECT pg_catalog.setval('inbox.inbox_revision', 1799566308532217, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 1, false);

ALTER TABLE ONLY claims.claim
    ADD CONSTRAINT claim_pkey PRIMARY KEY (key);

ALTER TABLE ONLY claims.claim_version
    ADD CONSTRAINT claim_version_pkey PRIMARY KEY (v);

ALTER TABLE ONLY inbox.inbox_message
    ADD CONSTRAINT inbox_message_pkey PRIMARY KEY (key);

ALTER TABLE ONLY inbox.inbox_version
    ADD CONSTRAINT inbox_version_pkey PRIMARY KEY (v);

ALTER TABLE ONLY jobs.job_dead
    ADD CONSTRAINT job_dead_pkey PRIMARY KEY (id);

ALTER TABLE ONLY jobs.job_grant
    ADD CONSTRAINT job_grant_pkey PRIMARY KEY (account, role);

ALTER TABLE ONLY jobs.job_key
    ADD CONSTRAINT job_key_pkey PRIMARY KEY (key);

ALTER TABLE ONLY jobs.job
    ADD CONSTRAINT job_pkey PRIMARY KEY (id);

ALTER TABLE ONLY jobs.job_recurrence
    ADD CONSTRAINT job_recurrence_pkey PRIMARY KEY (role, name, cron);

ALTER TABLE ONLY jobs.job_sample
    ADD CONSTRAINT job_sample_pkey PRIMARY KEY (at);

ALTER TABLE ONLY jobs.job_version
    ADD CONSTRAINT job_version_pkey PRIMARY KEY (v);

ALTER TABLE ONLY outbox.outbox_bound
    ADD CONSTRAINT outbox_bound_pkey PRIMARY KEY (one);

ALTER TABLE ONLY outbox.outbox_counter
    ADD CONSTRAINT outbox_counter_pkey PRIMARY KEY (key);

ALTER TABLE ONLY outbox.outbox_row
    ADD CONSTRAINT outbox_row_pkey PRIMARY KEY (id);

ALTER TABLE ONLY outbox.outbox_stream
    ADD CONSTRAINT outbox_stream_pkey PRIMARY KEY (key, epoch);

ALTER TABLE ONLY outbox.outbox_version
    ADD CONSTRAINT outbox_version_pkey PRIMARY KEY (v);

ALTER TABLE ONLY sagas.saga
    ADD CONSTRAINT saga_pkey PRIMARY KEY (id);

ALTER TABLE ONLY sagas.saga_step
    ADD CONSTRAINT saga_step_pkey PRIMARY KEY (id);

ALTER TABLE ONLY sagas.saga_trace
    ADD CONSTRAINT saga_trace_pkey PRIMARY KEY (id);

ALTER TABLE ONLY sagas.saga_trace_row
    ADD CONSTRAINT saga_trace_row_pkey PRIMARY KEY (id);

ALTER TABLE ONLY sagas.saga_version
    ADD CONSTRAINT saga_version_pkey PRIMARY KEY (v);

CREATE INDEX claim_kept ON claims.claim USING btree (kept_until);

CREATE INDEX inbox_expiry ON inbox.inbox_message USING btree (expires_ms);

CREATE INDEX job_dead_role ON jobs.job_dead USING btree (role, id);

CREATE INDEX job_failing ON jobs.job USING btree (uncounted_failures) WHERE (uncounted_failures > 0);

CREATE INDEX job_key_expiry ON jobs.job_key USING btree (expires_at) WHERE (expires_at IS NOT NULL);

CREATE INDEX job_log_finished ON jobs.job_log USING btree (finished_at);

CREATE INDEX job_log_id ON jobs.job_log USING btree (id);

CREATE INDEX job_ready ON jobs.job USING btree (role, priority, run_at, id) WHERE (((state)::smallint = 0) AND (crashes = 0));

CREATE INDEX job_ready_key ON jobs.job USING btree (role, limit_key, priority, run_at, id) WHERE (((state)::smallint = 0) AND (crashes = 0) AND (limit_key IS NOT NULL));

CREATE INDEX job_running ON jobs.job USING btree (id) WHERE ((state)::smallint = 1);

CREATE INDEX job_start_role ON jobs.job_start USING btree (role);

CREATE INDEX job_suspect ON jobs.job USING btree (role, run_at, id) WHERE (((state)::smallint = 0) AND (crashes > 0));

CREATE INDEX job_waiting ON jobs.job USING btree (run_at) WHERE ((state)::smallint = 2);

CREATE INDEX outbox_blocked ON outbox.outbox_stream USING btree (version) WHERE (blocked IS NOT NULL);

CREATE UNIQUE INDEX outbox_counter_name ON outbox.outbox_counter USING btree (name) WHERE (name IS NOT NULL);

CREATE INDEX outbox_due ON outbox.outbox_row USING btree (shard, due_ms, id) WHERE (due_ms IS NOT NULL);

CREATE INDEX outbox_failed ON outbox.outbox_row USING btree (created_ms) WHERE (state = 2);

CREATE UNIQUE INDEX outbox_place ON outbox.outbox_row USING btree (key, epoch, number) WHERE (key IS NOT NULL);

CREATE INDEX outbox_sent ON outbox.outbox_row USING btree (sent_ms) WHERE (sent_ms IS NOT NULL);

CREATE INDEX outbox_watch ON outbox.outbox_stream USING btree (watch_due_ms) WHERE (watch_due_ms IS NOT NULL);

CREATE INDEX saga_by_state ON sagas.saga USING btree (by_state);

CREATE INDEX saga_expiry ON sagas.saga USING btree (expires_ms) WHERE (expires_ms IS NOT NULL);

CREATE INDEX saga_step_expiry ON sagas.saga_step USING btree (expires_ms);

CREATE INDEX saga_trace_expiry ON sagas.saga_trace USING btree (expires_ms);

CREATE INDEX saga_trace_open ON sagas.saga_trace USING btree (began_ms, id) WHERE ((ending IS NULL) AND (began_ms IS NOT NULL));

CREATE INDEX saga_trace_row_expiry ON sagas.saga_trace_row USING btree (expires_ms);

CREATE INDEX saga_trace_row_trace ON sagas.saga_trace_row USING btree (trace);

CREATE INDEX saga_wake ON sagas.saga USING btree (wake) WHERE (wake IS NOT NULL);

CREATE TRIGGER outbox_discard AFTER INSERT ON outbox.outbox FOR EACH ROW EXECUTE FUNCTION outbox.outbox_discard();

ALTER TABLE outbox.outbox ENABLE ALWAYS TRIGGER outbox_discard;

CREATE TRIGGER outbox_insert BEFORE INSERT ON outbox.outbox FOR EACH ROW EXECUTE FUNCTION outbox.outbox_insert();

ALTER TABLE outbox.outbox ENABLE ALWAYS TRIGGER outbox_insert;

CREATE CONSTRAINT TRIGGER outbox_number AFTER INSERT ON outbox.outbox_row DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN (((new.key IS NOT NULL) AND (new.after IS NULL))) EXECUTE FUNCTION outbox.outbox_number();

ALTER TABLE outbox.outbox_row ENABLE ALWAYS TRIGGER outbox_number;

ALTER TABLE jobs.job ENABLE ROW LEVEL SECURITY;

ALTER TABLE jobs.job_dead ENABLE ROW LEVEL SECURITY;

ALTER TABLE jobs.job_key ENABLE ROW LEVEL SECURITY;

ALTER TABLE jobs.job_log ENABLE ROW LEVEL SECURITY;

ALTER TABLE jobs.job_recurrence ENABLE ROW LEVEL SECURITY;

ALTER TABLE jobs.job_start ENABLE ROW LEVEL SECURITY;

CREATE POLICY own_roles ON jobs.job USING ((((role)::text IN ( SELECT g.role
   FROM jobs.job_grant g
  WHERE (g.account = CURRENT_USER))) OR (EXISTS ( SELECT
   FROM jobs.job_grant g
  WHERE ((g.account = CURRENT_USER) AND (g.role = '*'::text)))))) WITH CHECK ((((role)::text IN ( SELECT g.role
   FROM jobs.job_grant g
  WHERE (g.account = CURRENT_USER))) OR (EXISTS ( SELECT
   FROM jobs.job_grant g
  WHERE ((g.account = CURRENT_USER) AND (g.role = '*'::text))))));

CREATE POLICY own_roles ON jobs.job_dead USING (((role IN ( SELECT g.role
   FROM jobs.job_grant g
  WHERE (g.account = CURRENT_USER))) OR (EXISTS ( SELECT
   FROM jobs.job_grant g
  WHERE ((g.account = CURRENT_USER) AND (g.role = '*'::text)))))) WITH CHECK (((role IN ( SELECT g.role
   FROM jobs.job_grant g
  WHERE (g.account = CURRENT_USER))) OR (EXISTS ( SELECT
   FROM jobs.job_grant g
  WHERE ((g.account = CURRENT_USER) AND (g.role = '*'::text))))));

CREATE POLICY own_roles ON jobs.job_key USING (((role IN ( SELECT g.role
   FROM jobs.job_grant g
  WHERE (g.account = CURRENT_USER))) OR (EXISTS ( SELECT
   FROM jobs.job_grant g
  WHERE ((g.account = CURRENT_USER) AND (g.role = '*'::text)))))) WITH CHECK (((role IN ( SELECT g.role
   FROM jobs.job_grant g
  WHERE (g.account = CURRENT_USER))) OR (EXISTS ( SELECT
   FROM jobs.job_grant g
  WHERE ((g.account = CURRENT_USER) AND (g.role = '*'::text))))));

CREATE POLICY own_roles ON jobs.job_log USING (((role IN ( SELECT g.role
   FROM jobs.job_grant g
  WHERE (g.account = CURRENT_USER))) OR (EXISTS ( SELECT
   FROM jobs.job_grant g
  WHERE ((g.account = CURRENT_USER) AND (g.role = '*'::text)))))) WITH CHECK (((role IN ( SELECT g.role
   FROM jobs.job_grant g
  WHERE (g.account = CURRENT_USER))) OR (EXISTS ( SELECT
   FROM jobs.job_grant g
  WHERE ((g.account = CURRENT_USER) AND (g.role = '*'::text))))));

CREATE POLICY own_roles ON jobs.job_recurrence USING (((role IN ( SELECT g.role
   FROM jobs.job_grant g
  WHERE (g.account = CURRENT_USER))) OR (EXISTS ( SELECT
   FROM jobs.job_grant g
  WHERE ((g.account = CURRENT_USER) AND (g.role = '*'::text)))))) WITH CHECK (((role IN ( SELECT g.role
   FROM jobs.job_grant g
  WHERE (g.account = CURRENT_USER))) OR (EXISTS ( SELECT
   FROM jobs.job_grant g
  WHERE ((g.account = CURRENT_USER) AND (g.role = '*'::text))))));

CREATE POLICY own_roles ON jobs.job_start USING (((role IN ( SELECT g.role
   FROM jobs.job_grant g
  WHERE (g.account = CURRENT_USER))) OR (EXISTS ( SELECT
   FROM jobs.job_grant g
  WHERE ((g.account = CURRENT_USER) AND (g.role = '*'::text)))))) WITH CHECK (((role IN ( SELECT g.role
   FROM jobs.job_grant g
  WHERE (g.account = CURRENT_USER))) OR (EXISTS ( SELECT
   FROM jobs.job_grant g
  WHERE ((g.account = CURRENT_USER) AND (g.role = '*'::text))))));

REVOKE ALL ON FUNCTION outbox.outbox_number() FROM PUBLIC;

GRANT SELECT,INSERT ON TABLE outbox.outbox TO PUBLIC;
