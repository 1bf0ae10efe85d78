/** Helpers that the job contract cases share. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import type { ClaimedJob, Enqueued, NewJob } from '../../jobs/job.ts';
import type {
  ClaimQuery,
  Ending,
  Exchange,
  HeldJob,
  JobStore,
  SettlementResult,
} from '../../jobs/job-store.ts';

export type JobsUnderTest<Tx> = Readonly<{
  store: JobStore<Tx>;
  /** Returns a store that acts as another process on the same tables. */
  another(): JobStore<Tx>;
  /** Runs `work` in a caller's transaction, which rolls back if `work` throws. */
  transact<Result>(work: (tx: Tx) => Promise<Result>): Promise<Result>;
  /** Simulates the passing of this much time for all stored data. */
  age(milliseconds: number): Promise<void>;
  /** Simulates a handler's own write. `isThere` reports whether it was committed. */
  put(tx: Tx, name: string): Promise<void>;
  isThere(name: string): Promise<boolean>;
  /** Returns the texts of the outbox rows, in any order. */
  published(): Promise<readonly string[]>;
  /** Returns the number of logged runs of the job. */
  logged(id: string): Promise<number>;
  close(): Promise<void>;
}>;

/** A real server's clock keeps running during a test, so the lease is much longer than any test. */
export const LEASE_MS = 1_800_000;
export const ERROR = { code: 'BROKEN', text: 'it broke' };
export const NOTHING: Exchange = { renew: [], settle: [] };

export type JobKit = ReturnType<typeof jobKit>;

/**
 * Creates the helpers that the job tests share. `opened` returns the store under test. It is called only while a test
 * runs.
 */
export function jobKit<Tx>(opened: () => JobsUnderTest<Tx>) {
  let calls = 0;
  const roleOf = (): string => `r${randomUUID().slice(0, 8)}`;
  const enqueue = (...jobs: readonly NewJob[]): Promise<readonly Enqueued[]> =>
    opened().transact((tx) => opened().store.write(tx, jobs));
  const one = async (job: NewJob): Promise<Enqueued> => first(await enqueue(job));
  const idOf = (answer: Enqueued): string => (answer.kind === 'conflict' ? answer.first : answer.id);
  const query = (role: string, change: Partial<ClaimQuery> = {}): ClaimQuery => ({
    roles: [{ role, leaseMs: LEASE_MS }],
    limit: 10,
    suspect: true,
    ageingMs: 60_000,
    ...change,
  });
  const claim = async (
    role: string,
    change: Partial<ClaimQuery> = {},
    store: Pick<JobStore<unknown>, 'exchange'> = opened().store,
  ): Promise<readonly ClaimedJob[]> =>
    (await store.exchange('w', (calls += 1), { ...NOTHING, claim: query(role, change) })).claimed;
  const settle = async ({ id, token }: HeldJob, ending: Ending): Promise<SettlementResult> => {
    const what = { renew: [], settle: [{ held: { id, token }, ending }] };
    return first((await opened().store.exchange('w', (calls += 1), what)).settled);
  };
  const fail = (delayMs: number, counts = true): Ending => ({
    kind: 'failed',
    error: ERROR,
    delayMs,
    counts,
  });
  const rescueAll = async (): Promise<void> => {
    while ((await opened().store.rescue(1_000)).more);
  };
  /** Enqueues and claims one job in a new role. */
  const running = async (job: Partial<NewJob> = {}): Promise<ClaimedJob> => {
    const role = roleOf();
    await enqueue({ role, kind: 'k', payload: 1, ...job });
    const [claimed] = await claim(role);
    assert.ok(claimed !== undefined);
    return claimed;
  };
  const expire = async (): Promise<void> => {
    await opened().age(LEASE_MS + 1_000);
    await rescueAll();
  };

  return { roleOf, enqueue, one, idOf, query, claim, settle, fail, rescueAll, running, expire };
}

function first<Item>(items: readonly Item[]): Item {
  const [item] = items;
  assert.ok(item !== undefined);
  return item;
}
