/**
 * A worker's exchange with Postgres. One function call carries all renewals, settlements and the claim. If the database
 * rejects that call, the settlements are sent one by one.
 */
import { storeUnavailable } from '../../core/errors.ts';
import { isResultUnknown, isRetryable } from '../../postgres/errors.ts';
import { jsonOf, type Statement } from '../../postgres/connection.ts';
import { STRICT_AGEING_MS } from '../decide.ts';
import type { ClaimedJob, JobState } from '../job.ts';
import type {
  Exchange,
  ExchangeResponse,
  HeldJob,
  RenewalResult,
  SettlementResult,
  Settlement,
} from '../job-store.ts';
import { limitsForRetries } from '../limits.ts';
import { jobJsonOf } from './json.ts';
import type { Levels } from './levels.ts';
import { toLimitRow } from './limits.ts';
import { isLockTimeout, skippingLockedJobs } from './locked-jobs.ts';
import { earlierSettlementsStatement } from './statements.ts';

export type ExchangePorts = Readonly<{
  /** The quoted schema. */
  schema: string;
  query: Statement;
  levels: Levels;
  /** Limit for each wait for a lock. It must be below the call timeout. */
  lockTimeoutMs: number;
  /** Escapes text that the database cannot store. */
  storable: (text: string) => Promise<string>;
  monotonic: () => number;
}>;

export type ExchangeCall = (owner: string, call: number, request: Exchange) => Promise<ExchangeResponse>;

/** The settlements that were applied, with their positions in the request. */
type AppliedSettlements = readonly Readonly<{ n: number; state: JobState }>[];

/** How often a settlement is retried if it races with a cancellation. */
const MAX_SETTLE_RETRIES = 5;

export function createExchange(ports: ExchangePorts): ExchangeCall {
  const { schema, query, levels, lockTimeoutMs, storable, monotonic } = ports;
  // An argument is evaluated before its function, and the setting ends with the statement.
  const firstArgumentSql = `case when set_config('lock_timeout', '${lockTimeoutMs}', true) <> '' then $1::jsonb end`;
  const text = `select renewed, settled, claimed
    from ${schema}.exchange_jobs(${firstArgumentSql}, $2, $3, $4, $5, $6, $7, $8, $9)`;
  const settleSql = `select ${schema}.settle_jobs(${firstArgumentSql}) as settled`;

  /** A settlement that the database rejects would leave its job to expire as a crash. */
  const withStorableError = async ({ held, ending }: Settlement): Promise<Settlement> => {
    if (!('error' in ending)) return { held, ending };
    const error = { code: await storable(ending.error.code), text: await storable(ending.error.text) };
    return { held, ending: { ...ending, error } };
  };

  const sendExchange = async (owner: string, call: number, { renew, settle, claim }: Exchange) => {
    const claimLevels = claim === undefined ? undefined : levels.next(claim);
    const limitRows = (claim?.roles ?? []).flatMap(({ role, limits }) =>
      limits ? { ...toLimitRow(role, limits), retries: toLimitRow(role, limitsForRetries(limits)) } : [],
    );
    const startedMs = monotonic();
    const [row] = await query('an exchange', text, [
      toJsonOrNull(
        renew.map((entry, n) => ({ n, id: entry.id, token: entry.token, lease_ms: entry.leaseMs })),
      ),
      toJsonOrNull(settle.map(toSettlementRow)),
      toJsonOrNull(claimLevels?.levels ?? []),
      claim?.limit ?? 0,
      Math.min(claim?.ageingMs ?? 0, STRICT_AGEING_MS),
      owner,
      call,
      claim?.suspect ?? false,
      toJsonOrNull(limitRows),
    ]);
    const claimedJobs = jobJsonOf<readonly ClaimedJob[]>(row, 'claimed');
    const isFull = claimedJobs.length === claim?.limit;
    if (claimLevels !== undefined)
      levels.found(claimedJobs, { tookMs: monotonic() - startedMs, isWhole: claimLevels.isWhole, isFull });
    return {
      renewed: inRequestOrder<RenewalResult, Readonly<{ n: number; cancelAsked: boolean }>>(
        renew,
        jsonOf<readonly Readonly<{ n: number; cancelAsked: boolean }>[]>(row, 'renewed'),
        {
          found: ({ cancelAsked }) => ({ kind: 'renewed', cancelAsked }),
          missing: { kind: 'lost' },
        },
      ),
      settled: jsonOf<AppliedSettlements>(row, 'settled'),
      claimed: claimedJobs,
    };
  };

  /** Looks up the settlements that matched no running row, because they may have been applied earlier. */
  const resolveSettlements = async (
    settlements: readonly Settlement[],
    appliedSettlements: AppliedSettlements,
    retriesLeft: number,
  ): Promise<readonly SettlementResult[]> => {
    const results: SettlementResult[] = [];
    for (const { n, state } of appliedSettlements) results[n] = { kind: 'settled', state };
    const unmatchedSettlements = [...settlements.entries()].filter(([n]) => results[n] === undefined);
    if (unmatchedSettlements.length === 0) return results;
    const earlierResults = await findEarlierSettlements(
      schema,
      query,
      unmatchedSettlements.map(([, { held }]) => held),
    );
    for (const [index, [n, settlement]] of unmatchedSettlements.entries()) {
      const result = earlierResults[index] ?? { kind: 'stolen' };
      // The run still owns the job, so a cancellation changed the row in between.
      const racedWithCancellation = result.kind === 'already' && result.state === 'running';
      results[n] =
        racedWithCancellation && retriesLeft > 0 ? await sendSettlement(settlement, retriesLeft - 1) : result;
    }
    return results;
  };
  const sendSettlement = async (settlement: Settlement, retriesLeft: number): Promise<SettlementResult> => {
    const [row] = await query('a settlement', settleSql, [JSON.stringify([toSettlementRow(settlement, 0)])]);
    const [result] = await resolveSettlements([settlement], jsonOf(row, 'settled'), retriesLeft);
    return result ?? { kind: 'stolen' };
  };

  const settleSeparately = async (settlement: Settlement): Promise<SettlementResult> => {
    try {
      return await sendSettlement(settlement, MAX_SETTLE_RETRIES);
    } catch (error) {
      // Contention does not make the settlement invalid, so the worker sends it again.
      if (isRetryable(error)) throw error;
      return { kind: 'refused', error };
    }
  };

  const exchange: ExchangeCall = async (owner, call, request) => {
    let result: Awaited<ReturnType<typeof sendExchange>>;
    try {
      result = await sendExchange(owner, call, request);
    } catch (error) {
      // One part failed and rolled back the rest. Send each part separately, so that only the bad one fails.
      if (isResultUnknown(error) || isLockTimeout(error) || request.settle.length === 0) throw error;
      const settlementResults: SettlementResult[] = [];
      for (const settlement of request.settle) settlementResults.push(await settleSeparately(settlement));
      return { ...(await sendExchange(owner, call, { ...request, settle: [] })), settled: settlementResults };
    }
    // The claim has committed. After any later error, the worker asks which jobs it claimed.
    return {
      ...result,
      settled: await resolveSettlements(request.settle, result.settled, MAX_SETTLE_RETRIES).catch(
        rethrowAfterCommit,
      ),
    };
  };
  const exchangeSkippingLocked = skippingLockedJobs(schema, query, exchange);

  return async (owner, call, request) =>
    exchangeSkippingLocked(owner, call, {
      ...request,
      settle: await Promise.all(request.settle.map(withStorableError)),
    });
}

/** A lock timeout after the commit must not repeat the exchange, which would claim a second time. */
function rethrowAfterCommit(error: unknown): never {
  throw isLockTimeout(error)
    ? storeUnavailable("Storing a job's result timed out on a Postgres lock.", error)
    : error;
}

/** Finds out what happened to runs that matched no running row. Results are in the order of `held`. */
export async function findEarlierSettlements(
  schema: string,
  query: Statement,
  heldJobs: readonly HeldJob[],
): Promise<readonly SettlementResult[]> {
  const rows = await query('a settlement', earlierSettlementsStatement(schema), [
    JSON.stringify(heldJobs.map(({ id, token }, n) => ({ n, id, token }))),
  ]);
  const results = rows.map(
    (row) => JSON.parse(String(row['answer'])) as { n: number; state: JobState | null },
  );
  return inRequestOrder(heldJobs, results, {
    found: ({ state }) => (state === null ? { kind: 'stolen' } : { kind: 'already', state }),
    missing: { kind: 'stolen' },
  });
}

/** The SQL function skips a part whose argument is null. */
const toJsonOrNull = (entries: readonly object[]): string | null =>
  entries.length > 0 ? JSON.stringify(entries) : null;

function toSettlementRow({ held, ending }: Settlement, n: number) {
  const failureFields =
    ending.kind === 'failed'
      ? { delay_ms: ending.delayMs, counts: ending.counts, failing_for_ms: ending.failingForMs }
      : {};
  const error = 'error' in ending ? { error: ending.error } : {};
  return { n, id: held.id, token: held.token, ending: ending.kind, ...failureFields, ...error };
}

function inRequestOrder<Answer, Found extends Readonly<{ n: number }>>(
  requests: readonly unknown[],
  returnedRows: readonly Found[],
  mapping: Readonly<{ found: (entry: Found) => Answer; missing: Answer }>,
): readonly Answer[] {
  const results: Answer[] = requests.map(() => mapping.missing);
  for (const entry of returnedRows) results[entry.n] = mapping.found(entry);
  return results;
}
