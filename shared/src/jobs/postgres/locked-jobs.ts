/**
 * Keeps one locked row from blocking a worker. An exchange is a single statement, so a transaction that holds the row of
 * one running job, such as an uncommitted `cancel_job`, would otherwise stop all renewals, settlements and claims.
 */
import { propertyOf } from '../../core/format-value.ts';
import type { Statement } from '../../postgres/connection.ts';
import type { JobStore } from '../job-store.ts';

type ExchangeCall = JobStore<unknown>['exchange'];

/** Expects a translated error, whose cause is the Postgres error. */
export const isLockTimeout = (error: unknown): boolean =>
  propertyOf(propertyOf(error, 'cause'), 'code') === '55P03';

/**
 * After a lock timeout, repeats the exchange without the locked jobs. Their settlements are `refused` with the timeout.
 * Their renewals are `lost`, but only in the last third of the lease: until then the worker retries the whole exchange.
 */
export function skippingLockedJobs(schema: string, query: Statement, exchange: ExchangeCall): ExchangeCall {
  const text = `select t.id::text as id, (date_part('epoch', t.lease_until - clock_timestamp()) * 1000)::text as left_ms
    from ${schema}.job t where t.id = any ($1::bigint[]) and t.state = 1
      and not exists (select from ${schema}.job f where f.id = t.id for update skip locked)`;

  return async (owner, call, request) => {
    try {
      return await exchange(owner, call, request);
    } catch (error) {
      if (!isLockTimeout(error)) throw error;
      const ids = [...request.renew, ...request.settle.map(({ held }) => held)].map(({ id }) => id);
      const rows = await query('a lock check', text, [ids]);
      const leaseLeftMsById = new Map(rows.map((row) => [row['id'], Number(row['left_ms'])]));
      const canWait = request.renew.some(({ id, leaseMs }) => (leaseLeftMsById.get(id) ?? 0) > leaseMs / 3);
      if (leaseLeftMsById.size === 0 || canWait) throw error;
      const unlockedRenewals = request.renew.filter(({ id }) => !leaseLeftMsById.has(id));
      const unlockedSettlements = request.settle.filter(({ held }) => !leaseLeftMsById.has(held.id));
      const { renewed, settled, claimed } = await exchange(owner, call, {
        ...request,
        renew: unlockedRenewals,
        settle: unlockedSettlements,
      });
      return {
        renewed: request.renew.map((entry) => renewed[unlockedRenewals.indexOf(entry)] ?? { kind: 'lost' }),
        settled: request.settle.map(
          (entry) => settled[unlockedSettlements.indexOf(entry)] ?? { kind: 'refused', error },
        ),
        claimed,
      };
    }
  };
}
