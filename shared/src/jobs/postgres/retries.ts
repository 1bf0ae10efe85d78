/**
 * The SQL that makes failing jobs give way to other jobs, as `givesWay` in decide.ts does for the other stores.
 *
 * Such a job stays waiting when it is due. Before each claim, only as many become ready as the claim can take, and they
 * join the end of the queue. The claim itself therefore reads the same indexes as without them.
 */
import { quote } from '../../postgres/names.ts';
import { FORCE_INDEX_SCANS, GIVES_WAY_SQL } from './statements.ts';

/**
 * Takes the arguments of a claim. Retries that are already ready count first, so they never pile up before other jobs. A
 * role's entry in `limited` has the limits for its retries in the field `retries`.
 */
export function admitRetriesFunction(name: string): string {
  const schema = quote(name);
  return `
create function ${schema}.admit_retries(levels jsonb, most integer, limited jsonb) returns void
language plpgsql volatile ${FORCE_INDEX_SCANS} set plan_cache_mode = force_generic_plan as $$
#variable_conflict use_column
declare
  roles text[];
  rooms jsonb;
begin
  if not exists (select from ${schema}.job t where t.failing_since is not null) then return; end if;
  roles := array(select x.role from jsonb_to_recordset(levels) as x(role text, priority smallint) where x.priority = 0);
  perform from unnest(roles) r(role) cross join lateral (select from ${schema}.job t
    where t.role = r.role and t.state = 2 and t.run_at <= statement_timestamp() and ${GIVES_WAY_SQL} limit 1) x limit 1;
  if not found then return; end if;
  if limited is not null then
    select jsonb_agg(coalesce(x->'retries', x)) into limited from jsonb_array_elements(limited) x;
    select jsonb_agg(x) into rooms from ${schema}.room_of_roles(limited) x;
  end if;
  with room as materialized (select * from jsonb_to_recordset(rooms) as x(role text, limit_key text, room bigint)),
  wanted as materialized (
    select r.role, least(most, m.room) as room, least(x.running_per_key, x.starts_per_key) as of_key
    from unnest(roles) r(role)
    left join jsonb_to_recordset(limited) as x(role text, running_per_key integer, starts_per_key integer) on x.role = r.role
    left join room m on m.role = r.role and m.limit_key is null
    where coalesce(m.room, most) > 0),
  offered as materialized (
    select x.id, s.state, w.role, w.room, w.of_key, x.limit_key,
      row_number() over (partition by w.role order by s.state, x.run_at) as nth,
      row_number() over (partition by w.role, x.limit_key order by s.state, x.run_at) as nth_of_key
    from wanted w cross join (values (0), (2)) s(state) cross join lateral (select t.id, t.limit_key, t.run_at from ${schema}.job t
      where t.role = w.role and t.state = s.state and t.run_at <= statement_timestamp() and ${GIVES_WAY_SQL}
        and (t.limit_key is null or (t.role::text, t.limit_key::text) not in
          (select m.role, m.limit_key from room m where m.limit_key is not null and m.room <= 0))
      order by t.run_at limit w.room for update of t skip locked) x)
  update ${schema}.job t set state = 0, run_at = clock_timestamp() where t.id = any (array(
    select o.id from offered o left join room m on m.role = o.role and m.limit_key = o.limit_key
    where o.state = 2 and o.nth <= o.room and (o.limit_key is null or o.nth_of_key <= coalesce(m.room, o.of_key, most))));
end $$`;
}
