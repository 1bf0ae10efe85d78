/** Applies the retry rule to job tables before version 6, which give a job three attempts and record no failures. */
import { DEFAULT_MAX_ATTEMPTS } from '../../core/retry-budget.ts';
import type { Statement } from '../../postgres/connection.ts';
import type { Schema } from '../../postgres/schema.ts';
import { type CheckedJob, type ClaimedJob, type Enqueued, LEGACY_MAX_ATTEMPTS } from '../job.ts';

/** With the default backoff, this many attempts take an hour. */
export const HAS_FAILED_FOR_AN_HOUR_SQL = `state = 2 and max_attempts = ${DEFAULT_MAX_ATTEMPTS} and attempts >= 14`;

/** Marks the new jobs whose own limit equals the old default, as the enqueue function of version 6 does. */
export async function keepOwnLimits(
  schema: string,
  query: Statement,
  jobs: readonly CheckedJob[],
  results: readonly Enqueued[],
): Promise<void> {
  const ids = results.flatMap((result, index) =>
    result.kind === 'enqueued' && jobs[index]?.maxAttempts === LEGACY_MAX_ATTEMPTS ? [result.id] : [],
  );
  // Outside a transaction, a worker may already have raised the limit.
  const text = `update ${schema}.job set v = 2, max_attempts = ${LEGACY_MAX_ATTEMPTS} where id = any ($1::text::bigint[])`;
  await query('an enqueue', text, [`{${ids.join()}}`]);
}

/** Converts the limits of claimed jobs, as the claim of version 6 does. A job's first run needs no statement. */
export async function upgradeClaimedJobs(
  schema: string,
  { version, kept }: Schema,
  jobs: readonly ClaimedJob[],
): Promise<readonly ClaimedJob[]> {
  const ids = jobs.filter(({ attempt }) => attempt > 1).map(({ id }) => id);
  if (ids.length === 0 || (await version()) >= 6) return jobs;
  const text = `update ${schema}.job set max_attempts = ${DEFAULT_MAX_ATTEMPTS},
      v = case when max_attempts = ${LEGACY_MAX_ATTEMPTS} then 2 else 1 end
    where id = any ($1::bigint[]) and v = 1 and max_attempts in (${LEGACY_MAX_ATTEMPTS}, ${DEFAULT_MAX_ATTEMPTS})
    returning id::text as id, v::text as v`;
  const versionsById = new Map((await kept('a claim', text, [ids])).map((row) => [row['id'], row['v']]));
  return jobs.map((job) => ({
    ...job,
    ...(versionsById.has(job.id) && { maxAttempts: DEFAULT_MAX_ATTEMPTS }),
    ...(versionsById.get(job.id) === '1' && { hasOwnLimit: true }),
  }));
}
