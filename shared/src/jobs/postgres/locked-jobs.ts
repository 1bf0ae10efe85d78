/**
 * Keeps one locked row from blocking a worker. An exchange is a single statement, so a transaction that holds the row of
 * one running job, such as an uncommitted `cancel_job`, would otherwise stop all renewals, settlements and claims.
 */
import { propertyOf } from '../../core/shown-value.ts';
import type { Statement } from '../../postgres/connection.ts';
import type { JobStore } from '../job-store.ts';

type Exchanging = JobStore<unknown>['exchange'];

/** Expects a translated error, whose cause is the Postgres error. */
export const isLockTimeout = (error: unknown): boolean =>
  propertyOf(propertyOf(error, 'cause'), 'code') === '55P03';

/**
 * After a lock timeout, repeats the exchange without the locked jobs. Their settlements are `refused` with the timeout.
 * Their renewals are `lost`, but only in the last third of the lease: until then the worker retries the whole exchange.
 */
export function skippingLockedJobs(s: string, query: Statement, exchange: Exchanging): Exchanging {
  const text = `select t.id::text as id, (date_part('epoch', t.lease_until - clock_timestamp()) * 1000)::text as left_ms
    from ${s}.job t where t.id = any ($1::bigint[]) and t.state = 1
      and not exists (select from ${s}.job f where f.id = t.id for update skip locked)`;

  return async (owner, call, what) => {
    try {
      return await exchange(owner, call, what);
    } catch (error) {
      if (!isLockTimeout(error)) throw error;
      const ids = [...what.renew, ...what.settle.map(({ held }) => held)].map(({ id }) => id);
      const rows = await query('a lock check', text, [ids]);
      const leftMs = new Map(rows.map((row) => [row['id'], Number(row['left_ms'])]));
      const canWait = what.renew.some(({ id, leaseMs }) => (leftMs.get(id) ?? 0) > leaseMs / 3);
      if (leftMs.size === 0 || canWait) throw error;
      const renew = what.renew.filter(({ id }) => !leftMs.has(id));
      const settle = what.settle.filter(({ held }) => !leftMs.has(held.id));
      const { renewed, settled, claimed } = await exchange(owner, call, { ...what, renew, settle });
      return {
        renewed: what.renew.map((one) => renewed[renew.indexOf(one)] ?? { kind: 'lost' }),
        settled: what.settle.map((one) => settled[settle.indexOf(one)] ?? { kind: 'refused', error }),
        claimed,
      };
    }
  };
}
