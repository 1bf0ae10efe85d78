/**
 * The SQL for claims in Postgres. Each call is one statement and one commit, and uses only the server's clock.
 *
 * A claim reads before it writes, so a duplicate costs one primary key lookup. If two statements both find a key
 * free, one waits for the other's row and then finds it taken.
 *
 * `insert … on conflict` for every delivery would lock the row, so each duplicate would cost a write. Unrelated claims are
 * not batched as in Redis, because a batch would wait for its slowest row lock. Tokens come from the server's time
 * rather than a sequence, so they keep growing after a dump is restored.
 */
import { jsonOf, type PostgresRow, type Statement } from '../../postgres/connection.ts';
import {
  type ClaimRows,
  type ListRows,
  ROW_VERSION,
  type ObservedRow,
  type TakeResult,
} from '../row-claims.ts';

const TIMES_ONE_MS_SQL = `* interval '1 ms'`;
/** The server's time in microseconds, so that a new row's token exceeds the tokens of deleted rows. */
const FENCING_TOKEN_SQL = `(extract(epoch from clock_timestamp()) * 1e6)::bigint`;
/** How long an expired row is kept, in case a failover moves to a server whose clock is behind. */
const EXPIRED_ROW_RETENTION = `interval '1 day'`;
const STATE_NAMES_SQL = `(array['free', 'claimed', 'done'])`;
/** A plan that was cached while the table was empty must also suit a full table. */
const FUNCTION_ATTRIBUTES =
  'language plpgsql volatile set enable_seqscan = off set plan_cache_mode = force_generic_plan';

/** `$1` key, `$2` owner, `$3` fingerprint, `$4` message ID, `$5` lease and `$6` retention in ms, `$7` may take over. */
const createTakeClaimFunctionSql = (schema: string): string => `
create function ${schema}.take_claim(text, text, text, text, float8, float8, boolean) returns text ${FUNCTION_ATTRIBUTES} as $$
declare
  x ${schema}.claim;
  left_ms float8;
  seen json;
  taken bigint;
begin
  select * into x from ${schema}.claim c where c.key = $1;
  if found then
    left_ms := date_part('epoch', x.counts_until - clock_timestamp()) * 1000;
    seen := json_build_object('version', x.v, 'state', ${STATE_NAMES_SQL}[x.state + 1], 'owner', x.owner,
      'fingerprint', x.fingerprint, 'messageId', x.message_id, 'token', x.token::text, 'leftMs', left_ms);
    if x.v <> ${ROW_VERSION} or x.state <> 0 and left_ms > 0 or x.state = 1 and x.owner <> $2 and not $7 then
      return json_build_object('token', null, 'seen', seen);
    end if;
  end if;
  insert into ${schema}.claim as c (key, owner, fingerprint, message_id, state, token, counts_until, kept_until)
    values ($1, $2, $3, $4, 1, ${FENCING_TOKEN_SQL}, clock_timestamp() + $5 ${TIMES_ONE_MS_SQL},
      clock_timestamp() + ($5 + $6) ${TIMES_ONE_MS_SQL} + ${EXPIRED_ROW_RETENTION})
    on conflict (key) do update set owner = excluded.owner, fingerprint = excluded.fingerprint,
      message_id = excluded.message_id, state = 1, token = greatest(c.token + 1, ${FENCING_TOKEN_SQL}),
      counts_until = clock_timestamp() + $5 ${TIMES_ONE_MS_SQL},
      kept_until = greatest(c.kept_until, excluded.kept_until)
    where c.v = ${ROW_VERSION} and (c.state = 0 or c.counts_until <= clock_timestamp()
      and (c.state = 2 or c.owner = excluded.owner or $7))
    returning c.token into taken;
  return json_build_object('token', taken::text, 'seen', seen);
end $$`;

/** Matches the owner's claim in the current format. `$1` is the key and `$2` is the owner. */
const OWNED_CLAIM_CONDITION = `key = $1::text and owner = $2::text and state = 1 and v = ${ROW_VERSION}`;

/** `$3` lease in ms. */
const renewStatement = (schema: string): string => `
  update ${schema}.claim set counts_until = clock_timestamp() + $3::float8 ${TIMES_ONE_MS_SQL},
    kept_until = greatest(kept_until, clock_timestamp() + $3::float8 ${TIMES_ONE_MS_SQL})
  where ${OWNED_CLAIM_CONDITION} and counts_until > clock_timestamp() returning 'renewed' as answer`;

const releaseStatement = (schema: string): string => `
  update ${schema}.claim set state = 0, counts_until = clock_timestamp() where ${OWNED_CLAIM_CONDITION}`;

/** `$3` fingerprint, `$4` message ID, `$5` retention in ms, `$6` token. Inserts the row if it is missing. */
const createFinishClaimFunctionSql = (schema: string): string => `
create function ${schema}.finish_claim(text, text, text, text, float8, bigint) returns boolean ${FUNCTION_ATTRIBUTES} as $$
begin
  insert into ${schema}.claim as c (key, owner, fingerprint, message_id, state, token, counts_until, kept_until)
  values ($1, $2, $3, $4, 2, $6, clock_timestamp() + $5 ${TIMES_ONE_MS_SQL},
    clock_timestamp() + $5 ${TIMES_ONE_MS_SQL} + ${EXPIRED_ROW_RETENTION})
  on conflict (key) do update set owner = excluded.owner, fingerprint = excluded.fingerprint,
    message_id = excluded.message_id, state = 2, token = greatest(c.token, excluded.token),
    counts_until = case when c.state = 2 and c.owner = excluded.owner then c.counts_until
      else clock_timestamp() + $5 ${TIMES_ONE_MS_SQL} end,
    kept_until = greatest(c.kept_until, clock_timestamp() + $5 ${TIMES_ONE_MS_SQL})
  where c.v = ${ROW_VERSION} and (c.owner = excluded.owner or c.state = 0 or c.counts_until <= clock_timestamp());
  return found;
end $$`;

/**
 * These run for every message, and planning costs more than running them. As functions their plans are cached, also
 * behind a connection pooler.
 */
export const claimFunctions = (schema: string): readonly string[] => [
  createTakeClaimFunctionSql(schema),
  createFinishClaimFunctionSql(schema),
];

/** `$1` is a JSON array of claim requests. */
const LISTED_REQUESTS_SQL = `json_to_recordset($1::text::json) as r (key text, owner text, fingerprint text,
  "messageId" text, "leaseMs" float8, "retentionMs" float8, "mayTakeOver" boolean, token bigint)`;

/** Postgres calls a volatile function after it has sorted the rows. */
const takeAllStatement = (schema: string): string => `
  select r.key, ${schema}.take_claim(r.key, r.owner, r.fingerprint, r."messageId", r."leaseMs", r."retentionMs",
    r."mayTakeOver") as answer
  from ${LISTED_REQUESTS_SQL} order by r.key collate "C"`;

/** Locks every owned row before the first write, and returns no row unless all are owned. */
const finishAllStatement = (schema: string): string => `
  with listed as (select * from ${LISTED_REQUESTS_SQL}),
  owned as (select 1 from ${schema}.claim c join listed l on c.key = l.key and c.owner = l.owner
    where c.state <> 0 and c.v = ${ROW_VERSION} order by c.key for update of c)
  select ${schema}.finish_claim(key, owner, fingerprint, "messageId", "retentionMs", token) from listed
  where (select count(*) from owned) = (select count(*) from listed)`;

function takeResultOf(row: PostgresRow | undefined): TakeResult {
  const { token, seen } = jsonOf<{ token: string | null; seen: ObservedRow | null }>(row, 'answer');
  return { ...(token !== null && { token }), ...(seen !== null && { seen }) };
}

/** Deletes at most `$1` expired rows, and skips locked rows. */
export const sweepStatement = (schema: string): string => `
  with gone as (delete from ${schema}.claim where key = any (array(select c.key from ${schema}.claim c
      where c.kept_until < statement_timestamp() order by c.kept_until limit $1::integer for update skip locked))
    returning 1)
  select count(*)::text as answer from gone`;

export function postgresRows(schema: string, query: Statement): ClaimRows & ListRows {
  const takeSql = `select ${schema}.take_claim($1, $2, $3, $4, $5, $6, $7) as answer`;
  const finishSql = `select 1 where ${schema}.finish_claim($1, $2, $3, $4, $5, $6)`;
  const [renewSql, releaseSql] = [renewStatement(schema), releaseStatement(schema)];
  const [takeAllSql, finishAllSql] = [takeAllStatement(schema), finishAllStatement(schema)];
  const hasRows = (rows: readonly PostgresRow[]): boolean => rows.length > 0;

  return {
    async take({ key, owner, fingerprint, messageId, leaseMs, retentionMs, mayTakeOver }) {
      const values = [key, owner, fingerprint, messageId, leaseMs, retentionMs, mayTakeOver];
      const [row] = await query('a claim', takeSql, values);
      return takeResultOf(row);
    },
    async takeAll(requests) {
      const rows = await query('a list of claims', takeAllSql, [JSON.stringify(requests)]);
      return requests.map(({ key }) => takeResultOf(rows.find((row) => row['key'] === key)));
    },
    async finishAll(held) {
      const requests = held.map(({ request, revision }) => ({ ...request, token: revision }));
      return hasRows(await query('a list of completions', finishAllSql, [JSON.stringify(requests)]));
    },
    async renew({ key, owner, leaseMs }) {
      return hasRows(await query('a renewal', renewSql, [key, owner, leaseMs]));
    },
    async finish({ request, revision }) {
      const { key, owner, fingerprint, messageId, retentionMs } = request;
      const values = [key, owner, fingerprint, messageId, retentionMs, revision];
      return hasRows(await query('a completion', finishSql, values));
    },
    async free({ key, owner }) {
      await query('a release', releaseSql, [key, owner]);
    },
  };
}
