/**
 * Claims jobs in MongoDB. The store reads the oldest job of each level from an index, chooses with `decide.ts` and
 * `limits.ts`, and writes each chosen job if it is unchanged. If another worker wins a job, the store chooses again.
 *
 * A claim within limits is a transaction that also increments the role's counter. It commits only if no other claim for
 * the role has committed since it read the usage.
 *
 * A claim sends no write after its deadline. By then the worker may have asked which jobs it claimed, and would never
 * run later ones.
 */
import type { ClientSession } from 'mongodb';
import { chooseJobs, type Claim, claim, claimedJob } from '../decide.ts';
import type { ClaimedJob } from '../job.ts';
import type { ClaimLimits, ClaimQuery } from '../job-store.ts';
import { chooseWithinLimits, remainingCapacity, type Usage } from '../limits.ts';
import {
  CONTENTION_RETRY_MS,
  type Database,
  type Deadline,
  isContention,
  mapConcurrently,
} from './database.ts';
import { documentOf, type JobDocument, recordOf, recordToClaim } from './documents.ts';

type Claimer = Omit<Claim, 'leaseMs'>;
type ClaimRole = ClaimQuery['roles'][number];
/** A job before and after its claim. */
type ClaimChange = Readonly<{ seen: JobDocument; next: JobDocument }>;

/** After losing this many races in a row, the worker waits for its next poll. */
const MAX_CLAIM_ROUNDS = 8;

export async function claimJobs(
  db: Database,
  claimer: Claimer,
  query: ClaimQuery,
): Promise<readonly ClaimedJob[]> {
  const deadline = db.deadline();
  const unlimitedRoles = query.roles.filter(({ limits }) => limits === undefined);
  if (unlimitedRoles.length < query.roles.length) {
    try {
      return await db.retried(() => claimWithinLimits(db, claimer, query, deadline), CONTENTION_RETRY_MS);
    } catch (error) {
      if (!isContention(error)) throw error;
    }
  }
  return claimWithoutLimits(db, claimer, { ...query, roles: unlimitedRoles }, deadline);
}

async function claimWithoutLimits(
  db: Database,
  claimer: Claimer,
  query: ClaimQuery,
  deadline: Deadline,
): Promise<readonly ClaimedJob[]> {
  const claimedJobs: ClaimedJob[] = [];
  for (let round = 0; round < MAX_CLAIM_ROUNDS; round += 1) {
    const suspect = query.suspect && claimedJobs.every(({ crashes }) => crashes === 0);
    const remainingQuery = { ...query, suspect, limit: query.limit - claimedJobs.length };
    const chosenClaims = await chooseClaims(db, claimer, remainingQuery);
    const newlyClaimedJobs = (
      await mapConcurrently(chosenClaims, (entry) => writeClaim(db, deadline, entry))
    ).flat();
    claimedJobs.push(...newlyClaimedJobs);
    // Every round waits for a durable write. On a slow server, competing workers would time out in each exchange.
    if (newlyClaimedJobs.length === chosenClaims.length || deadline.isHalfOver()) break;
  }
  return claimedJobs;
}

async function claimWithinLimits(
  db: Database,
  claimer: Claimer,
  query: ClaimQuery,
  deadline: Deadline,
): Promise<readonly ClaimedJob[]> {
  const limitedRoles = query.roles.filter(({ limits }) => limits !== undefined);
  const counterIdOf = ({ role }: ClaimRole): string => `claims ${role}`;
  // Read the counters first. Any claim that the usage misses will then have changed its counter.
  const counters = await db.numbers.find({ _id: { $in: limitedRoles.map(counterIdOf) } }).toArray();
  const usage = await usageOf(db, limitedRoles);
  const chosenClaims = await chooseClaims(db, claimer, query, usage);
  // Jobs of other roles stay out of the transaction: if this process died in it, their claims would wait for it.
  const { within = [], free = [] } = Object.groupBy(chosenClaims, ({ seen }) =>
    findRole(query, seen.role)?.limits ? 'within' : 'free',
  );
  const committedJobs = await db.transact(async (session) => {
    for (const role of limitedRoles.filter((entry) =>
      chosenClaims.some(({ seen }) => seen.role === entry.role),
    )) {
      const counter = counters.find(({ _id }) => _id === counterIdOf(role)) ?? {
        _id: counterIdOf(role),
        n: 0,
      };
      // A changed counter does not match, so the upsert fails with a duplicate key.
      await db.numbers.updateOne(counter, { $inc: { n: 1 } }, { session, upsert: true });
    }
    const claimedJobs: ClaimedJob[] = [];
    for (const entry of within) {
      const newlyClaimedJobs = await writeClaim(db, deadline, entry, session);
      claimedJobs.push(...newlyClaimedJobs);
      const { role, limitKey, claimedMs } = entry.next;
      if (newlyClaimedJobs.length > 0 && ratePeriodsOf(findRole(query, role)?.limits).length > 0)
        await db.starts.insertOne({ role, limitKey, atMs: claimedMs }, { session });
      // A claim that is too large for its time commits a part. Otherwise each try would be rolled back.
      if (deadline.isHalfOver()) break;
    }
    deadline.throwIfOver();
    return claimedJobs;
  });
  return [
    ...committedJobs,
    ...(await mapConcurrently(free, (entry) => writeClaim(db, deadline, entry))).flat(),
  ];
}

async function writeClaim(
  db: Database,
  deadline: Deadline,
  { seen, next }: ClaimChange,
  session?: ClientSession,
) {
  deadline.throwIfOver();
  return (await db.replace(seen, next, session)) ? [claimedJob(recordOf(next))] : [];
}

/**
 * Reads the oldest job of each level, and then only as many jobs as the claim can take. `usage` is absent if no role
 * has limits.
 */
async function chooseClaims(
  db: Database,
  claimer: Claimer,
  query: ClaimQuery,
  usage?: Usage,
): Promise<readonly ClaimChange[]> {
  const chooseDocuments = (documents: readonly JobDocument[]): readonly JobDocument[] => {
    const byId = new Map(documents.map((document) => [document._id, document]));
    const records = [...byId.values()].map(recordOf);
    return (usage ? chooseWithinLimits(records, query, usage) : chooseJobs(records, query)).flatMap(
      ({ id }) => byId.get(id) ?? [],
    );
  };
  const oldestJobPerLevel = (await mapConcurrently(query.roles, (role) => readLevelHeads(db, role))).flat();
  const capacities = new Map<string, number>();
  const capacityOf = (role: string, key?: string): number =>
    capacities.get(`${role} ${key ?? ''}`) ??
    (usage ? remainingCapacity(findRole(query, role)?.limits ?? {}, usage, role, key) : Infinity);
  const candidates: JobDocument[] = [];
  let freeSlots = query.limit;
  for (const oldestJob of chooseDocuments(oldestJobPerLevel)) {
    const { role, limitKey, crashes } = oldestJob;
    // The head stays a candidate. If another worker has taken it since, this claim loses it and chooses again.
    candidates.push(oldestJob);
    const limit = Math.min(freeSlots, capacityOf(role), capacityOf(role, limitKey));
    if (crashes > 0 || limit <= 0) continue;
    const levelField = levelFieldOf(findRole(query, role)?.limits);
    const options = { sort: { runAtMs: 1, _id: 1 }, limit } as const;
    const levelJobs =
      limit === 1
        ? [oldestJob]
        : await db.jobs.find({ [levelField]: oldestJob[levelField] }, options).toArray();
    candidates.push(...levelJobs);
    freeSlots -= levelJobs.length;
    for (const key of new Set([undefined, limitKey]))
      capacities.set(`${role} ${key ?? ''}`, capacityOf(role, key) - levelJobs.length);
  }
  if (candidates.length === 0) return [];
  const { nowMs } = await db.primary();
  return chooseDocuments(candidates).map((seen) => {
    const record = claim(
      recordToClaim(seen),
      { ...claimer, leaseMs: findRole(query, seen.role)?.leaseMs ?? 0 },
      nowMs,
    );
    return { seen, next: documentOf(seen, { kind: 'kept', record }, nowMs) };
  });
}

/**
 * The server runs this with one index seek per level, however long the levels are:
 * https://www.mongodb.com/docs/manual/reference/operator/aggregation/group/#performance-optimizations
 */
async function readLevelHeads(db: Database, { role, limits }: ClaimRole): Promise<readonly JobDocument[]> {
  const levelField = levelFieldOf(limits);
  const levels = db.jobs.aggregate<{ head: JobDocument }>([
    // A level starts with its role and a space, and "!" sorts just after the space.
    { $match: { [levelField]: { $gt: `${role} `, $lt: `${role}!` } } },
    { $sort: { [levelField]: 1, runAtMs: 1, _id: 1 } },
    { $group: { _id: `$${levelField}`, head: { $first: '$$ROOT' } } },
  ]);
  return (await levels.toArray())
    .map(({ head }) => head)
    .toSorted((entry, otherEntry) => entry._id - otherEntry._id);
}

async function usageOf(db: Database, roles: readonly ClaimRole[]): Promise<Usage> {
  type LimitKeyCount = Readonly<{ _id: string | null; n: number }>;
  const counts = new Map<string, number>();
  const countKeyOf = (period: 'running' | number, role: string, key = ''): string =>
    `${period} ${role} ${key}`;
  const countUsage = async (period: 'running' | number, role: string, filter: object): Promise<void> => {
    const stages = [{ $match: { role, ...filter } }, { $group: { _id: '$limitKey', n: { $sum: 1 } } }];
    const keyCounts = await (period === 'running' ? db.jobs : db.starts)
      .aggregate<LimitKeyCount>(stages)
      .toArray();
    for (const { _id, n } of keyCounts) if (_id !== null) counts.set(countKeyOf(period, role, _id), n);
    counts.set(
      countKeyOf(period, role),
      keyCounts.reduce((sum, { n }) => sum + n, 0),
    );
  };
  const { nowMs } = await db.primary();
  await mapConcurrently(roles, async ({ role, limits }) => {
    await countUsage('running', role, { state: 'running' });
    for (const perMs of ratePeriodsOf(limits))
      await countUsage(perMs, role, { atMs: { $gt: nowMs - perMs } });
  });
  return {
    running: (role, key) => counts.get(countKeyOf('running', role, key)) ?? 0,
    started: (periodMs, role, key) => counts.get(countKeyOf(periodMs, role, key)) ?? 0,
  };
}

const findRole = ({ roles }: ClaimQuery, name: string): ClaimRole | undefined =>
  roles.find(({ role }) => role === name);

const ratePeriodsOf = ({ starts, startsPerKey }: ClaimLimits = {}): readonly number[] =>
  [starts, startsPerKey].flatMap((rate) => rate?.perMs ?? []);

const levelFieldOf = ({ runningPerKey, startsPerKey }: ClaimLimits = {}): 'level' | 'keyLevel' =>
  (runningPerKey ?? startsPerKey) === undefined ? 'level' : 'keyLevel';
