/** Reads claims from Postgres by primary key. It needs only the `select` privilege on the table. */
import { escapeIdentifier, Pool } from 'pg';
import type { Clock } from '../../core/clock.ts';
import { ROW_VERSION } from '../../dedup/row-claims.ts';
import { optional } from '../../environment/index.ts';
import { connectionsOf, jsonOf } from '../../postgres/connection.ts';
import type { DescribedFunction } from '../core/description.ts';
import { CLAIM_READ_TIMEOUT_MS, type ObservedClaim, unrecognisedRecordError } from '../core/deployment.ts';

export function openPostgres(connectionString: string, clock: Clock) {
  const pool = new Pool({ connectionString, max: 2, connectionTimeoutMillis: CLAIM_READ_TIMEOUT_MS });
  // The pool replaces an idle connection that broke.
  pool.on('error', () => undefined);
  const { query } = connectionsOf(pool, clock, CLAIM_READ_TIMEOUT_MS);
  return {
    async claim({ environment }: DescribedFunction, key: string): Promise<ObservedClaim | undefined> {
      const schema = escapeIdentifier(optional(environment, 'POSTGRES_SCHEMA') ?? 'claims');
      const statement = `
        select json_build_object('v', v, 'state', (array['claimed', 'done'])[state], 'owner', owner,
          'fingerprint', fingerprint, 'messageId', message_id, 'fencingToken', token::text,
          'leftMs', extract(epoch from counts_until - clock_timestamp())::float8 * 1000)::text as answer
        from ${schema}.claim where key = $1 and state <> 0`;
      const [row] = await query('the read of a claim', statement, [key]);
      if (row === undefined) return undefined;
      const { v, ...claim } = jsonOf<ObservedClaim & Readonly<{ v: number }>>(row, 'answer');
      if (v !== ROW_VERSION) throw unrecognisedRecordError(`format version ${String(v)}`);
      return claim;
    },
    close: (): Promise<void> => pool.end(),
  };
}
