/**
 * A worker's exchange with Postgres. One function call carries all renewals, settlements and the claim. If the database
 * rejects that call, the settlements are sent one by one.
 */
import { storeUnavailable } from '../../core/errors.ts';
import { isUnknown, mayRunAgain } from '../../postgres/errors.ts';
import { jsonOf, type Statement } from '../../postgres/connection.ts';
import { STRICT_MS } from '../decide.ts';
import type { ClaimedJob, JobState } from '../job.ts';
import type { Exchange, ExchangeAnswer, HeldJob, Renewed, Settled, Settlement } from '../job-store.ts';
import { jobJsonOf } from './json.ts';
import type { Levels } from './levels.ts';
import { limitLine } from './limits.ts';
import { isLockTimeout, skippingLockedJobs } from './locked-jobs.ts';
import { settledBeforeStatement } from './statements.ts';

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

export type Talk = (owner: string, call: number, what: Exchange) => Promise<ExchangeAnswer>;

/** The settlements that were applied, with their positions in the request. */
type Met = readonly Readonly<{ n: number; state: JobState }>[];

/** How often a settlement is retried if it races with a cancellation. */
const TRIES = 5;

export function exchanging(ports: ExchangePorts): Talk {
  const { schema, query, levels, lockTimeoutMs, storable, monotonic } = ports;
  // An argument is evaluated before its function, and the setting ends with the statement.
  const firstArgument = `case when set_config('lock_timeout', '${lockTimeoutMs}', true) <> '' then $1::jsonb end`;
  const text = `select renewed, settled, claimed
    from ${schema}.exchange_jobs(${firstArgument}, $2, $3, $4, $5, $6, $7, $8, $9)`;
  const settleText = `select ${schema}.settle_jobs(${firstArgument}) as settled`;

  /** A settlement that the database rejects would leave its job to expire as a crash. */
  const withStorableError = async ({ held, ending }: Settlement): Promise<Settlement> => {
    if (!('error' in ending)) return { held, ending };
    const error = { code: await storable(ending.error.code), text: await storable(ending.error.text) };
    return { held, ending: { ...ending, error } };
  };

  const once = async (owner: string, call: number, { renew, settle, claim }: Exchange) => {
    const asked = claim === undefined ? undefined : levels.next(claim);
    const limited = (claim?.roles ?? []).flatMap(({ role, limits }) =>
      limits ? limitLine(role, limits) : [],
    );
    const began = monotonic();
    const [row] = await query('an exchange', text, [
      listOf(renew.map((one, n) => ({ n, id: one.id, token: one.token, lease_ms: one.leaseMs }))),
      listOf(settle.map(lineOf)),
      listOf(asked?.levels ?? []),
      claim?.limit ?? 0,
      Math.min(claim?.ageingMs ?? 0, STRICT_MS),
      owner,
      call,
      claim?.suspect ?? false,
      listOf(limited),
    ]);
    const claimed = jobJsonOf<readonly ClaimedJob[]>(row, 'claimed');
    const isFull = claimed.length === claim?.limit;
    if (asked !== undefined)
      levels.found(claimed, { tookMs: monotonic() - began, isWhole: asked.isWhole, isFull });
    return {
      renewed: inOrder<Renewed, Readonly<{ n: number; cancelAsked: boolean }>>(
        renew,
        jsonOf<readonly Readonly<{ n: number; cancelAsked: boolean }>[]>(row, 'renewed'),
        {
          found: ({ cancelAsked }) => ({ kind: 'renewed', cancelAsked }),
          missing: { kind: 'lost' },
        },
      ),
      settled: jsonOf<Met>(row, 'settled'),
      claimed,
    };
  };

  /** Looks up the settlements that matched no running row, because they may have been applied earlier. */
  const settledOf = async (
    settle: readonly Settlement[],
    found: Met,
    tries: number,
  ): Promise<readonly Settled[]> => {
    const answers: Settled[] = [];
    for (const { n, state } of found) answers[n] = { kind: 'settled', state };
    const open = [...settle.entries()].filter(([n]) => answers[n] === undefined);
    if (open.length === 0) return answers;
    const before = await settledBefore(
      schema,
      query,
      open.map(([, { held }]) => held),
    );
    for (const [index, [n, settlement]] of open.entries()) {
      const answer = before[index] ?? { kind: 'stolen' };
      // The run still owns the job, so a cancellation changed the row in between.
      const isMissed = answer.kind === 'already' && answer.state === 'running';
      answers[n] = isMissed && tries > 0 ? await again(settlement, tries - 1) : answer;
    }
    return answers;
  };
  const again = async (settlement: Settlement, tries: number): Promise<Settled> => {
    const [row] = await query('a settlement', settleText, [JSON.stringify([lineOf(settlement, 0)])]);
    const [answer] = await settledOf([settlement], jsonOf(row, 'settled'), tries);
    return answer ?? { kind: 'stolen' };
  };

  const alone = async (settlement: Settlement): Promise<Settled> => {
    try {
      return await again(settlement, TRIES);
    } catch (error) {
      // Contention does not make the settlement invalid, so the worker sends it again.
      if (mayRunAgain(error)) throw error;
      return { kind: 'refused', error };
    }
  };

  const exchange: Talk = async (owner, call, what) => {
    let answer: Awaited<ReturnType<typeof once>>;
    try {
      answer = await once(owner, call, what);
    } catch (error) {
      // One part failed and rolled back the rest. Send each part separately, so that only the bad one fails.
      if (isUnknown(error) || isLockTimeout(error) || what.settle.length === 0) throw error;
      const settled: Settled[] = [];
      for (const settlement of what.settle) settled.push(await alone(settlement));
      return { ...(await once(owner, call, { ...what, settle: [] })), settled };
    }
    // The claim has committed. After any later error, the worker asks which jobs it claimed.
    return { ...answer, settled: await settledOf(what.settle, answer.settled, TRIES).catch(afterCommit) };
  };
  const skipping = skippingLockedJobs(schema, query, exchange);

  return async (owner, call, what) =>
    skipping(owner, call, { ...what, settle: await Promise.all(what.settle.map(withStorableError)) });
}

/** A lock timeout after the commit must not repeat the exchange, which would claim a second time. */
function afterCommit(error: unknown): never {
  throw isLockTimeout(error)
    ? storeUnavailable("Storing a job's result timed out on a Postgres lock.", error)
    : error;
}

/** Finds out what happened to runs that matched no running row. Results are in the order of `held`. */
export async function settledBefore(
  schema: string,
  query: Statement,
  held: readonly HeldJob[],
): Promise<readonly Settled[]> {
  const rows = await query('a settlement', settledBeforeStatement(schema), [
    JSON.stringify(held.map(({ id, token }, n) => ({ n, id, token }))),
  ]);
  const answers = rows.map(
    (row) => JSON.parse(String(row['answer'])) as { n: number; state: JobState | null },
  );
  return inOrder(held, answers, {
    found: ({ state }) => (state === null ? { kind: 'stolen' } : { kind: 'already', state }),
    missing: { kind: 'stolen' },
  });
}

/** The SQL function skips a part whose argument is null. */
const listOf = (lines: readonly object[]): string | null => (lines.length > 0 ? JSON.stringify(lines) : null);

function lineOf({ held, ending }: Settlement, n: number) {
  const failed = ending.kind === 'failed' ? { delay_ms: ending.delayMs, counts: ending.counts } : {};
  const error = 'error' in ending ? { error: ending.error } : {};
  return { n, id: held.id, token: held.token, ending: ending.kind, ...failed, ...error };
}

function inOrder<Answer, Found extends Readonly<{ n: number }>>(
  asked: readonly unknown[],
  found: readonly Found[],
  how: Readonly<{ found: (one: Found) => Answer; missing: Answer }>,
): readonly Answer[] {
  const answers: Answer[] = asked.map(() => how.missing);
  for (const one of found) answers[one.n] = how.found(one);
  return answers;
}
