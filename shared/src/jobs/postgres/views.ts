/**
 * Read-only views of jobs in Postgres, for operators. Each call is one statement with a 30 s timeout. A filter on a
 * rare role or state may scan many rows.
 */
import { systemClock } from '../../core/clock.ts';
import { connectionsOf, jsonOf, type PostgresPool } from '../../postgres/connection.ts';
import { quote } from '../../postgres/names.ts';
import type { FinishedJob, JobDetails, JobEnd, JobView, JobViews, UnfinishedState } from '../job-views.ts';
import { jobJsonOf } from './json.ts';

const QUERY_TIMEOUT_MS = 30_000;
const STATES: readonly UnfinishedState[] = ['ready', 'running', 'waiting'];

const epochMillisecondsSql = (column: string): string => `extract(epoch from ${column}) * 1000`;
/** Postgres has times that a Date cannot hold, such as `infinity`. */
const CLAMPED_RUN_AT_SQL = `least(greatest(t.run_at, 'epoch'), '9999-12-31T00:00:00Z')`;
const STATE_NAME_SQL = `case t.state ${STATES.map((state, stateNumber) => `when ${stateNumber} then '${state}'`).join(' ')} end`;

/** The columns of a row `t` from `job`, or of its copy in `job_dead`. */
const JOB_COLUMNS_SQL = `'id', t.id::text, 'role', t.role, 'kind', t.kind, 'priority', t.priority, 'attempts', t.attempts,
  'maxAttempts', t.max_attempts, 'crashes', t.crashes, 'createdMs', ${epochMillisecondsSql('t.created_at')},
  'runMs', ${epochMillisecondsSql(CLAMPED_RUN_AT_SQL)}`;

/** `schema` must already be validated. */
export function postgresJobViews(pool: PostgresPool, schema: string): JobViews {
  const quotedSchema = quote(schema);
  const { query } = connectionsOf(pool, systemClock(), QUERY_TIMEOUT_MS);
  return {
    async list({ role, state, pageSize, pageToken }) {
      const text = `select json_build_object(${JOB_COLUMNS_SQL}, 'state', ${STATE_NAME_SQL}, 'error', t.error)::text as job
        from ${quotedSchema}.job t where ($1::text is null or t.role = $1) and ($2::smallint is null or t.state = $2)
          and ($3::bigint is null or t.id < $3) order by t.id desc limit $4`;
      const stateCode = state === undefined ? null : STATES.indexOf(state);
      const values = [role ?? null, stateCode, pageToken ?? null, pageSize + 1];
      const rows = await query('a list of jobs', text, values);
      return pageOf(
        rows.map((row) => viewOf(jsonOf<JobRow>(row, 'job'))),
        pageSize,
      );
    },
    async finished({ role, state, pageSize, pageToken }) {
      const text = `select json_build_object('id', g.id::text, 'role', g.role, 'kind', g.kind, 'attempts', g.attempts,
          'finishedMs', ${epochMillisecondsSql('g.finished_at')})::text as job
        from ${quotedSchema}.job_log g where ($1::text is null or g.role = $1) and g.outcome = $2
          and ($3::bigint is null or g.id < $3) order by g.id desc limit $4`;
      const rows = await query('a list of jobs', text, [
        role ?? null,
        state,
        pageToken ?? null,
        pageSize + 1,
      ]);
      const result = rows.map((row) => {
        const { finishedMs, ...job } = jsonOf<Omit<FinishedJob, 'finishedAt'> & { finishedMs: number }>(
          row,
          'job',
        );
        return { ...job, finishedAt: new Date(finishedMs) };
      });
      return pageOf(result, pageSize);
    },
    async show(id) {
      const text = `select json_build_object(
        'job', (select json_build_object(${JOB_COLUMNS_SQL}, 'state', ${STATE_NAME_SQL}, 'error', t.error, 'payload', t.payload,
            'owner', t.owner, 'leaseMs', ${epochMillisecondsSql('t.lease_until')}, 'cancelAsked', t.cancel_asked)
          from ${quotedSchema}.job t where t.id = $1),
        'dead', (select json_build_object(${JOB_COLUMNS_SQL}, 'state', 'dead', 'payload', t.payload,
            'error', json_build_object('code', d.code, 'text', d.text))
          from ${quotedSchema}.job_dead d, jsonb_populate_record(null::${quotedSchema}.job, d.job) t where d.id = $1),
        'ended', (select json_build_object('id', g.id::text, 'role', g.role, 'kind', g.kind, 'state', g.outcome,
            'attempts', g.attempts, 'crashes', g.crashes, 'createdMs', ${epochMillisecondsSql('g.created_at')})
          from ${quotedSchema}.job_log g where g.id = $1 order by g.finished_at desc limit 1),
        'ends', (select coalesce(json_agg(json_build_object('outcome', g.outcome,
            'finishedMs', ${epochMillisecondsSql('g.finished_at')}, 'pickedUpMs', g.picked_up_ms, 'ranMs', g.ran_ms)
            order by g.finished_at), '[]')
          from ${quotedSchema}.job_log g where g.id = $1))::text as answer`;
      const [row] = await query('a look at a job', text, [id]);
      const { job, dead, ended, ends } = jobJsonOf<JobLookupResult>(row, 'answer');
      const result = job ?? dead ?? ended;
      return result === null ? undefined : detailsOf(result, ends);
    },
  };
}

/** `result` has one job more than `pageSize` if there is another page. */
function pageOf<Job extends Readonly<{ id: string }>>(fetchedJobs: readonly Job[], pageSize: number) {
  const jobs = fetchedJobs.slice(0, pageSize);
  const lastJob = jobs.at(-1);
  return {
    jobs,
    ...(fetchedJobs.length > pageSize && lastJob !== undefined && { nextPageToken: lastJob.id }),
  };
}

type JobRow = Readonly<
  Omit<JobView, 'createdAt' | 'runAt' | 'error'> & {
    createdMs: number;
    runMs: number;
    error: JobView['error'] | null;
  }
>;

type Nullable<Value> = { readonly [Name in keyof Value]: Value[Name] | null };

type JobDetailsRow = Pick<JobDetails, 'id' | 'role' | 'kind' | 'state' | 'attempts' | 'crashes'> &
  Readonly<{ createdMs: number }> &
  Partial<
    Nullable<
      Readonly<{ runMs: number; leaseMs: number; owner: string; error: NonNullable<JobView['error']> }>
    > &
      Pick<JobDetails, 'priority' | 'maxAttempts' | 'payload' | 'cancelAsked'>
  >;

type JobLookupResult = Readonly<{
  job: JobDetailsRow | null;
  dead: JobDetailsRow | null;
  ended: JobDetailsRow | null;
  ends: readonly Readonly<{
    outcome: string;
    finishedMs: number;
    pickedUpMs: number | null;
    ranMs: number | null;
  }>[];
}>;

const viewOf = ({ createdMs, runMs, error, ...rest }: JobRow): JobView => ({
  ...rest,
  createdAt: new Date(createdMs),
  runAt: new Date(runMs),
  ...(error && { error }),
});

function detailsOf(detailsRow: JobDetailsRow, ends: JobLookupResult['ends']): JobDetails {
  const { createdMs, runMs, leaseMs, owner, error, cancelAsked = false, ...rest } = detailsRow;
  const hasLease = rest.state === 'running' && typeof owner === 'string' && typeof leaseMs === 'number';
  return {
    ...rest,
    createdAt: new Date(createdMs),
    ...(typeof runMs === 'number' && { runAt: new Date(runMs) }),
    ...(hasLease && { lease: { owner, until: new Date(leaseMs) } }),
    ...(error && { error }),
    cancelAsked,
    ends: ends.map(
      ({ outcome, finishedMs, pickedUpMs, ranMs }): JobEnd => ({
        outcome,
        finishedAt: new Date(finishedMs),
        ...(pickedUpMs !== null && { pickedUpMs }),
        ...(ranMs !== null && { ranMs }),
      }),
    ),
  };
}
