/**
 * Records of claims as rows in Postgres: each method is one statement and one commit, and each write has a revision that no
 * other write has, also after the record was deleted and made anew.
 *
 * A revision is a number of one sequence, so it is a fencing token: it grows whatever the server's clock does.
 */
import { jsonOf, type Statement } from '../../postgres/connection.ts';
import type { ClaimRequest } from '../claim-store.ts';
import type { ClaimDocuments, ClaimRecord, ClaimWrite, FoundClaim, Written } from '../document-claims.ts';
import { EXPIRY_MARGIN_MS } from './tables.ts';

const VERSION = 1;
const NOW = `floor(extract(epoch from clock_timestamp()) * 1000)::bigint`;

const CLAIMED = 0;
const DONE = 1;

export type InboxStatements = Readonly<{
  /** The quoted schema. */
  schema: string;
  query: Statement;
  /** For renewals: handlers may have all the other connections. */
  kept: Statement;
}>;

export function postgresDocuments({ schema: s, query, kept }: InboxStatements): ClaimDocuments {
  const revision = `nextval('${s}.inbox_revision')`;
  const answered = async (
    statement: Statement,
    what: string,
    text: string,
    values: unknown[],
  ): Promise<Written> => {
    const [row] = await statement(what, `${text} returning to_json(revision::text)::text as answer`, values);
    return row === undefined
      ? { kind: 'refused' }
      : { kind: 'written', revision: jsonOf<string>(row, 'answer') };
  };
  const fieldsOf = (request: ClaimRequest, isDone: boolean): unknown[] => {
    const { owner, fingerprint, messageId, leaseMs, retentionMs } = request;
    return [
      isDone ? DONE : CLAIMED,
      owner,
      fingerprint,
      messageId,
      Math.ceil(leaseMs),
      Math.ceil(retentionMs),
    ];
  };

  return {
    create(key, write) {
      const text = `insert into ${s}.inbox_message
          (key, state, owner, fingerprint, message_id, lease_ms, retention_ms, since_ms, expires_ms)
        values ($1, $2, $3, $4, $5, $6::bigint, $7::bigint, ${NOW}, ${NOW} + $7::bigint + ${EXPIRY_MARGIN_MS})
        on conflict (key) do nothing`;
      return answered(query, 'a claim', text, [key, ...fieldsOf(requestOf(write), write.kind === 'done')]);
    },
    update(key, seen, write) {
      if (write.kind === 'renewal') {
        const text = `update ${s}.inbox_message set since_ms = ${NOW}, nonce = $3, revision = ${revision}
          where key = $1 and revision = $2::bigint`;
        return answered(kept, 'a renewal', text, [key, seen, write.nonce]);
      }
      const isDone = write.kind === 'done';
      const expires = isDone ? '' : `, expires_ms = ${NOW} + $8::bigint + ${EXPIRY_MARGIN_MS}`;
      const text = `update ${s}.inbox_message set state = $3, owner = $4, fingerprint = $5, message_id = $6,
          lease_ms = $7::bigint, retention_ms = $8::bigint, nonce = 0, since_ms = ${NOW}, revision = ${revision}${expires}
        where key = $1 and revision = $2::bigint`;
      return answered(query, 'a claim', text, [key, seen, ...fieldsOf(write.request, isDone)]);
    },
    async remove(key, seen) {
      const text = `delete from ${s}.inbox_message where key = $1 and revision = $2::bigint returning 'true' as answer`;
      return (await query('a claim', text, [key, seen])).length > 0 ? 'removed' : 'refused';
    },
    async read(key) {
      const text = `select json_build_object('v', v, 'state', state, 'owner', owner, 'fingerprint', fingerprint,
          'messageId', message_id, 'leaseMs', lease_ms, 'nonce', nonce, 'sinceMs', since_ms,
          'revision', revision::text, 'readAtMs', ${NOW})::text as answer
        from ${s}.inbox_message where key = $1`;
      // Beside handlers too, which may have all the other connections while one of them looks at its own claim.
      const [row] = await kept('a claim', text, [key]);
      return row === undefined ? { kind: 'absent' } : foundIn(jsonOf<Stored>(row, 'answer'));
    },
    tokenOf: (seen) => seen,
  };
}

type Stored = Omit<ClaimRecord, 'state'> &
  Readonly<{ v: number; state: number; revision: string; readAtMs: number }>;

function foundIn({ v, state, revision, readAtMs, ...rest }: Stored): FoundClaim {
  if (v !== VERSION) return { kind: 'unrecognised', what: `format version ${v}, not ${VERSION}` };
  const record: ClaimRecord = { ...rest, state: state === DONE ? 'done' : 'claimed' };
  return { kind: 'found', record, revision, readAtMs };
}

function requestOf(write: ClaimWrite): ClaimRequest {
  if (write.kind === 'renewal') throw new Error('a record is not made by a renewal');
  return write.request;
}

/**
 * The completion, for a commit that has other writes too: of the parameters key, revision, owner, lease, and the mark of the
 * transaction, which is no longer there where a handler has ended the transaction behind its inbox's back.
 */
export const completionStatement = (s: string, setting: string): string =>
  `update ${s}.inbox_message set state = ${DONE}, nonce = 0, since_ms = ${NOW}, revision = nextval('${s}.inbox_revision')
    where key = $1 and revision = $2::bigint and owner = $3 and state = ${CLAIMED}
      and current_setting('${setting}', true) = $4
    returning 'true' as answer`;

/**
 * Deletes at most `$1` records that count no more. A claim counts for its lease, what is done for its retention. A record of
 * another version stays: only that version knows how long it counts.
 */
export const tidyStatement = (s: string): string =>
  `with x as (delete from ${s}.inbox_message where key = any (array(select key from ${s}.inbox_message
      where expires_ms < floor(extract(epoch from statement_timestamp()) * 1000)::bigint and v = ${VERSION}
        and since_ms + case state when ${DONE} then retention_ms else lease_ms end
          < floor(extract(epoch from statement_timestamp()) * 1000)::bigint
      order by expires_ms limit $1 for update skip locked)) returning 1) select count(*)::text as answer from x`;
