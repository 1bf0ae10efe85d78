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
import { choose, type Claim, claim, claimedJob } from '../decide.ts';
import type { ClaimedJob } from '../job.ts';
import type { ClaimLimits, ClaimQuery } from '../job-store.ts';
import { chooseWithin, room, type Usage } from '../limits.ts';
import { CONTENTION_MS, type Database, type Deadline, isContention, mapAtOnce } from './database.ts';
import { documentOf, type JobDocument, recordOf } from './documents.ts';

type Claimer = Omit<Claim, 'leaseMs'>;
type Role = ClaimQuery['roles'][number];
/** A job before and after its claim. */
type Taking = Readonly<{ seen: JobDocument; next: JobDocument }>;

/** After losing this many races in a row, the worker waits for its next poll. */
const ROUNDS = 8;

export async function claimJobs(
  db: Database,
  by: Claimer,
  query: ClaimQuery,
): Promise<readonly ClaimedJob[]> {
  const deadline = db.deadline();
  const free = query.roles.filter(({ limits }) => limits === undefined);
  if (free.length < query.roles.length) {
    try {
      return await db.retried(() => claimWithin(db, by, query, deadline), CONTENTION_MS);
    } catch (error) {
      if (!isContention(error)) throw error;
    }
  }
  return claimFreely(db, by, { ...query, roles: free }, deadline);
}

async function claimFreely(
  db: Database,
  by: Claimer,
  query: ClaimQuery,
  deadline: Deadline,
): Promise<readonly ClaimedJob[]> {
  const claimed: ClaimedJob[] = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    const suspect = query.suspect && claimed.every(({ crashes }) => crashes === 0);
    const rest = { ...query, suspect, limit: query.limit - claimed.length };
    const chosen = await chosenOf(db, by, rest);
    const won = (await mapAtOnce(chosen, (one) => take(db, deadline, one))).flat();
    claimed.push(...won);
    // Every round waits for a durable write. On a slow server, competing workers would time out in each exchange.
    if (won.length === chosen.length || deadline.isHalfOver()) break;
  }
  return claimed;
}

async function claimWithin(
  db: Database,
  by: Claimer,
  query: ClaimQuery,
  deadline: Deadline,
): Promise<readonly ClaimedJob[]> {
  const limited = query.roles.filter(({ limits }) => limits !== undefined);
  const counterOf = ({ role }: Role): string => `claims ${role}`;
  // Read the counters first. Any claim that the usage misses will then have changed its counter.
  const counters = await db.numbers.find({ _id: { $in: limited.map(counterOf) } }).toArray();
  const usage = await usageOf(db, limited);
  const chosen = await chosenOf(db, by, query, usage);
  // Jobs of other roles stay out of the transaction: if this process died in it, their claims would wait for it.
  const { within = [], free = [] } = Object.groupBy(chosen, ({ seen }) =>
    roleIn(query, seen.role)?.limits ? 'within' : 'free',
  );
  const committed = await db.transact(async (session) => {
    for (const role of limited.filter((one) => chosen.some(({ seen }) => seen.role === one.role))) {
      const counted = counters.find(({ _id }) => _id === counterOf(role)) ?? { _id: counterOf(role), n: 0 };
      // A changed counter does not match, so the upsert fails with a duplicate key.
      await db.numbers.updateOne(counted, { $inc: { n: 1 } }, { session, upsert: true });
    }
    const claimed: ClaimedJob[] = [];
    for (const one of within) {
      const won = await take(db, deadline, one, session);
      claimed.push(...won);
      const { role, limitKey, claimedMs } = one.next;
      if (won.length > 0 && periodsOf(roleIn(query, role)?.limits).length > 0)
        await db.starts.insertOne({ role, limitKey, atMs: claimedMs }, { session });
      // A claim that is too large for its time commits a part. Otherwise each try would be rolled back.
      if (deadline.isHalfOver()) break;
    }
    deadline.throwIfOver();
    return claimed;
  });
  return [...committed, ...(await mapAtOnce(free, (one) => take(db, deadline, one))).flat()];
}

async function take(db: Database, deadline: Deadline, { seen, next }: Taking, session?: ClientSession) {
  deadline.throwIfOver();
  return (await db.replace(seen, next, session)) ? [claimedJob(recordOf(next))] : [];
}

/**
 * Reads the oldest job of each level, and then only as many jobs as the claim can take. `usage` is absent if no role
 * has limits.
 */
async function chosenOf(
  db: Database,
  by: Claimer,
  query: ClaimQuery,
  usage?: Usage,
): Promise<readonly Taking[]> {
  const picked = (documents: readonly JobDocument[]): readonly JobDocument[] => {
    const byId = new Map(documents.map((document) => [document._id, document]));
    const records = [...byId.values()].map(recordOf);
    return (usage ? chooseWithin(records, query, usage) : choose(records, query)).flatMap(
      ({ id }) => byId.get(id) ?? [],
    );
  };
  const heads = (await mapAtOnce(query.roles, (role) => headsOf(db, role))).flat();
  const rooms = new Map<string, number>();
  const roomOf = (role: string, key?: string): number =>
    rooms.get(`${role} ${key ?? ''}`) ??
    (usage ? room(roleIn(query, role)?.limits ?? {}, usage, role, key) : Infinity);
  const found: JobDocument[] = [];
  let slots = query.limit;
  for (const head of picked(heads)) {
    const { role, limitKey, crashes } = head;
    // The head stays a candidate. If another worker has taken it since, this claim loses it and chooses again.
    found.push(head);
    const limit = Math.min(slots, roomOf(role), roomOf(role, limitKey));
    if (crashes > 0 || limit <= 0) continue;
    const field = fieldOf(roleIn(query, role)?.limits);
    const options = { sort: { runAtMs: 1, _id: 1 }, limit } as const;
    const level = limit === 1 ? [head] : await db.jobs.find({ [field]: head[field] }, options).toArray();
    found.push(...level);
    slots -= level.length;
    for (const key of new Set([undefined, limitKey]))
      rooms.set(`${role} ${key ?? ''}`, roomOf(role, key) - level.length);
  }
  if (found.length === 0) return [];
  const { nowMs, election } = await db.primary();
  return picked(found).map((seen) => {
    const record = claim(recordOf(seen), { ...by, leaseMs: roleIn(query, seen.role)?.leaseMs ?? 0 }, nowMs);
    return { seen, next: documentOf({ ...seen, election }, { kind: 'kept', record }, nowMs) };
  });
}

/**
 * The server runs this with one index seek per level, however long the levels are:
 * https://www.mongodb.com/docs/manual/reference/operator/aggregation/group/#performance-optimizations
 */
async function headsOf(db: Database, { role, limits }: Role): Promise<readonly JobDocument[]> {
  const field = fieldOf(limits);
  const levels = db.jobs.aggregate<{ head: JobDocument }>([
    // A level starts with its role and a space, and "!" sorts just after the space.
    { $match: { [field]: { $gt: `${role} `, $lt: `${role}!` } } },
    { $sort: { [field]: 1, runAtMs: 1, _id: 1 } },
    { $group: { _id: `$${field}`, head: { $first: '$$ROOT' } } },
  ]);
  return (await levels.toArray()).map(({ head }) => head).toSorted((one, other) => one._id - other._id);
}

async function usageOf(db: Database, roles: readonly Role[]): Promise<Usage> {
  type Count = Readonly<{ _id: string | null; n: number }>;
  const counts = new Map<string, number>();
  const nameOf = (what: 'running' | number, role: string, key = ''): string => `${what} ${role} ${key}`;
  const count = async (what: 'running' | number, role: string, filter: object): Promise<void> => {
    const stages = [{ $match: { role, ...filter } }, { $group: { _id: '$limitKey', n: { $sum: 1 } } }];
    const keys = await (what === 'running' ? db.jobs : db.starts).aggregate<Count>(stages).toArray();
    for (const { _id, n } of keys) if (_id !== null) counts.set(nameOf(what, role, _id), n);
    counts.set(
      nameOf(what, role),
      keys.reduce((sum, { n }) => sum + n, 0),
    );
  };
  const { nowMs } = await db.primary();
  await mapAtOnce(roles, async ({ role, limits }) => {
    await count('running', role, { state: 'running' });
    for (const perMs of periodsOf(limits)) await count(perMs, role, { atMs: { $gt: nowMs - perMs } });
  });
  return {
    running: (role, key) => counts.get(nameOf('running', role, key)) ?? 0,
    started: (periodMs, role, key) => counts.get(nameOf(periodMs, role, key)) ?? 0,
  };
}

const roleIn = ({ roles }: ClaimQuery, name: string): Role | undefined =>
  roles.find(({ role }) => role === name);

const periodsOf = ({ starts, startsPerKey }: ClaimLimits = {}): readonly number[] =>
  [starts, startsPerKey].flatMap((rate) => rate?.perMs ?? []);

const fieldOf = ({ runningPerKey, startsPerKey }: ClaimLimits = {}): 'level' | 'keyLevel' =>
  (runningPerKey ?? startsPerKey) === undefined ? 'level' : 'keyLevel';
