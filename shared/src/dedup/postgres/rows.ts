/**
 * Rows of claims in Postgres: one statement and one commit for each call, by the server's clock alone.
 *
 * A claim looks before it writes, in the same statement: a duplicate, or a message in progress, is one read of the primary key
 * and no write. Of two statements that both see a key free, one waits for the other's row and then finds it taken.
 */
import { jsonOf, type PostgresRow, type Statement } from '../../postgres/connection.ts';
import { type ClaimRows, ROW_VERSION, type SeenRow } from '../row-claims.ts';

const MILLISECONDS = `* interval '1 ms'`;
/** The server's time in microseconds: a key that was never seen begins above all that was ever given. */
const TOKEN = `(extract(epoch from clock_timestamp()) * 1e6)::bigint`;
/** How much longer than it counts a row is kept: what a server that takes over may be behind. */
const LINGER = `interval '1 day'`;
const STATES = `(array['free', 'claimed', 'done'])`;
/** A plan that was made while the table was empty must serve a full one. */
const KEPT_PLANS =
  'language plpgsql volatile set enable_seqscan = off set plan_cache_mode = force_generic_plan';

/** `$1` key, `$2` owner, `$3` fingerprint, `$4` message ID, `$5` lease and `$6` retention in ms, `$7` may take over. */
const takeFunction = (s: string): string => `
create function ${s}.take_claim(text, text, text, text, float8, float8, boolean) returns text ${KEPT_PLANS} as $$
declare
  x ${s}.claim;
  left_ms float8;
  seen json;
  taken bigint;
begin
  select * into x from ${s}.claim c where c.key = $1;
  if found then
    left_ms := date_part('epoch', x.counts_until - clock_timestamp()) * 1000;
    seen := json_build_object('version', x.v, 'state', ${STATES}[x.state + 1], 'owner', x.owner,
      'fingerprint', x.fingerprint, 'messageId', x.message_id, 'token', x.token::text, 'leftMs', left_ms);
    if x.v <> ${ROW_VERSION} or x.state <> 0 and left_ms > 0 or x.state = 1 and x.owner <> $2 and not $7 then
      return json_build_object('token', null, 'seen', seen);
    end if;
  end if;
  insert into ${s}.claim as c (key, owner, fingerprint, message_id, state, token, counts_until, kept_until)
    values ($1, $2, $3, $4, 1, ${TOKEN}, clock_timestamp() + $5 ${MILLISECONDS},
      clock_timestamp() + ($5 + $6) ${MILLISECONDS} + ${LINGER})
    on conflict (key) do update set owner = excluded.owner, fingerprint = excluded.fingerprint,
      message_id = excluded.message_id, state = 1, token = greatest(c.token + 1, ${TOKEN}),
      counts_until = clock_timestamp() + $5 ${MILLISECONDS},
      kept_until = greatest(c.kept_until, excluded.kept_until)
    where c.v = ${ROW_VERSION} and (c.state = 0 or c.counts_until <= clock_timestamp()
      and (c.state = 2 or c.owner = excluded.owner or $7))
    returning c.token into taken;
  return json_build_object('token', taken::text, 'seen', seen);
end $$`;

/** The owner's claim that counts, and is this library's. `$1` key, `$2` owner. */
const OWN = `key = $1::text and owner = $2::text and state = 1 and v = ${ROW_VERSION}`;

/** `$3` lease in ms. */
const renewStatement = (s: string): string => `
  update ${s}.claim set counts_until = clock_timestamp() + $3::float8 ${MILLISECONDS},
    kept_until = greatest(kept_until, clock_timestamp() + $3::float8 ${MILLISECONDS})
  where ${OWN} and counts_until > clock_timestamp() returning 'renewed' as answer`;

const freeStatement = (s: string): string => `
  update ${s}.claim set state = 0, counts_until = clock_timestamp() where ${OWN}`;

/** `$3` fingerprint, `$4` message ID, `$5` retention in ms, `$6` token. An insert where the row has gone. */
const finishFunction = (s: string): string => `
create function ${s}.finish_claim(text, text, text, text, float8, bigint) returns boolean ${KEPT_PLANS} as $$
begin
  insert into ${s}.claim as c (key, owner, fingerprint, message_id, state, token, counts_until, kept_until)
  values ($1, $2, $3, $4, 2, $6, clock_timestamp() + $5 ${MILLISECONDS},
    clock_timestamp() + $5 ${MILLISECONDS} + ${LINGER})
  on conflict (key) do update set owner = excluded.owner, fingerprint = excluded.fingerprint,
    message_id = excluded.message_id, state = 2, token = greatest(c.token, excluded.token),
    counts_until = case when c.state = 2 and c.owner = excluded.owner then c.counts_until
      else clock_timestamp() + $5 ${MILLISECONDS} end,
    kept_until = greatest(c.kept_until, clock_timestamp() + $5 ${MILLISECONDS})
  where c.v = ${ROW_VERSION} and (c.owner = excluded.owner or c.state = 0 or c.counts_until <= clock_timestamp());
  return found;
end $$`;

/** Every message calls these two. As statements they would be planned with each call, which costs more than running them. */
export const claimFunctions = (s: string): readonly string[] => [takeFunction(s), finishFunction(s)];

/** `$1` how many at most. Rows that others are at are left to them. */
export const sweepStatement = (s: string): string => `
  with gone as (delete from ${s}.claim where key = any (array(select c.key from ${s}.claim c
      where c.kept_until < statement_timestamp() order by c.kept_until limit $1::integer for update skip locked))
    returning 1)
  select count(*)::text as answer from gone`;

export function postgresRows(s: string, query: Statement): ClaimRows {
  const take = `select ${s}.take_claim($1, $2, $3, $4, $5, $6, $7) as answer`;
  const finish = `select 1 where ${s}.finish_claim($1, $2, $3, $4, $5, $6)`;
  const [renew, free] = [renewStatement(s), freeStatement(s)];
  const isDone = (rows: readonly PostgresRow[]): boolean => rows.length > 0;

  return {
    async take({ key, owner, fingerprint, messageId, leaseMs, retentionMs, mayTakeOver }) {
      const values = [key, owner, fingerprint, messageId, leaseMs, retentionMs, mayTakeOver];
      const [row] = await query('a claim', take, values);
      const { token, seen } = jsonOf<{ token: string | null; seen: SeenRow | null }>(row, 'answer');
      return { ...(token !== null && { token }), ...(seen !== null && { seen }) };
    },
    async renew({ key, owner, leaseMs }) {
      return isDone(await query('a renewal', renew, [key, owner, leaseMs]));
    },
    async finish({ request, revision }) {
      const { key, owner, fingerprint, messageId, retentionMs } = request;
      const values = [key, owner, fingerprint, messageId, retentionMs, revision];
      return isDone(await query('a completion', finish, values));
    },
    async free({ key, owner }) {
      await query('a release', free, [key, owner]);
    },
  };
}
