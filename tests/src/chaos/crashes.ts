/**
 * Finds the workers that held a dead job's expired leases. The runs come from the databases (a trigger in Postgres, the
 * oplog in MongoDB), because a worker may die or miss the response before it learns of its claim.
 */
import type { Db } from 'mongodb';
import type { JobDocument } from '#shared/jobs/mongodb/documents.ts';
import type { HeldRun } from './checks.ts';

/** `owner` is the ID of a job worker, and `crashes` counts the job's crashes before this run. */
export type StoredRun = Omit<HeldRun, 'pid'> & Readonly<{ owner: string; crashes: number }>;

export const RECORD_POSTGRES_RUNS = `
  create table job_run (job bigint, owner text, crashes smallint, claimed_at timestamptz, ended_at timestamptz);
  create function record_run() returns trigger language plpgsql as $$ begin
    insert into public.job_run values (old.id, old.owner, old.crashes, old.claimed_at, clock_timestamp());
    return null;
  end $$;
  create trigger record_run after update or delete on jobs.job
    for each row when (old.state = 1) execute function record_run()`;

export const selectPostgresRuns = (id: string): string => `
  select owner, crashes, date_part('epoch', claimed_at) * 1000 as "fromMs", date_part('epoch', ended_at) * 1000 as "untilMs"
  from job_run where job = ${Number(id)} order by ended_at`;

export async function readMongodbRuns(db: Db, id: string): Promise<StoredRun[]> {
  const writes = await db.client
    .db('local')
    .collection('oplog.rs')
    .aggregate<{ wall: Date; job: JobDocument }>([
      // The oplog stores a transaction as one entry with a list of operations.
      { $project: { wall: 1, write: { $ifNull: ['$o.applyOps', ['$$ROOT']] } } },
      { $unwind: '$write' },
      { $match: { 'write.ns': `${db.databaseName}.jobs`, 'write.o._id': Number(id) } },
      { $project: { wall: 1, job: '$write.o' } },
    ])
    .toArray();
  return writes.flatMap(({ job: { state, owner = '', crashes, claimedMs } }, index) => {
    const end = writes[index + 1];
    return state === 'running' && end
      ? { owner, crashes, fromMs: claimedMs, untilMs: end.wall.getTime() }
      : [];
  });
}

/**
 * Returns the runs whose lease expired. `runs` holds all runs of a job that died as CRASHED, oldest first. If several
 * runs have the same crash count, only the last of them crashed.
 */
export const lapsedRuns = (runs: readonly StoredRun[]): StoredRun[] =>
  Array.from(
    { length: (runs.at(-1)?.crashes ?? -1) + 1 },
    (_, count) => runs.findLast(({ crashes }) => crashes === count) ?? [],
  ).flat();
