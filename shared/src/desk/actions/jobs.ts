/**
 * The plans that relaunch or discard dead jobs. An item's version is the job's time of death, so a plan skips a job that
 * has run and died again since the dry run.
 */
import { optionError, describedOptionError } from '../../core/errors.ts';
import type { JobError } from '../../jobs/job.ts';
import type { DeadJob } from '../../jobs/job-store.ts';
import type { OverviewCheck } from '../core/action.ts';
import { type Desk, notFound } from '../core/desk.ts';
import * as parameter from '../../core/parameters.ts';
import {
  type Candidate,
  changedResult,
  DONE,
  failedResult,
  type PlanKind,
  definePlanKind,
  readAllPages,
  type PlanRun,
} from '../plans/kind.ts';
import type { Item } from '../plans/plan.ts';
import { link } from '../core/view.ts';

export const MISSING_DATABASE_TEXT = 'job database: Desk has no DATABASE_URL, or JOBS_SCHEMA is none';

export async function openJobs({ jobs }: Desk) {
  if (jobs === undefined) throw notFound(MISSING_DATABASE_TEXT);
  return jobs();
}

export const JOB_FILTER = {
  role: parameter.text('only jobs of this role'),
  error: parameter.text('only jobs whose error contains this text'),
} as const;

export const errorText = (error: JobError | undefined): string =>
  error ? `${error.code}: ${error.text}` : '';

export async function listDeadJobs(
  desk: Desk,
  { role, error = '' }: parameter.InputOf<typeof JOB_FILTER>,
  page: Readonly<{ limit: number; after?: string }>,
) {
  const { items, next } = await (await openJobs(desk)).queue.dead({ ...(role && { role }), ...page });
  return { items: items.filter((job) => errorText(job.reason).includes(error)), next };
}

/** Dead jobs are listed by descending ID. */
async function findDeadJob(desk: Desk, id: string): Promise<DeadJob | undefined> {
  if (!/^[1-9]\d{0,17}$/.test(id)) throw optionError('ids', id, 'job IDs, which are positive integers');
  const { items } = await (await openJobs(desk)).queue.dead({ limit: 1, after: String(BigInt(id) + 1n) });
  return items.find((job) => job.id === id);
}

const SELECTION_PARAMETERS = {
  ids: parameter.list('the job IDs, instead of a filter'),
  ...JOB_FILTER,
} as const;

async function* selectDeadJobs({
  desk,
  input,
}: PlanRun<parameter.InputOf<typeof SELECTION_PARAMETERS>>): AsyncGenerator<Candidate> {
  const { ids, role, error } = input;
  if ((ids.length === 0) === ((role ?? error) === undefined))
    throw describedOptionError('The selection', 'missing or ambiguous', 'either ids, or a role or an error');
  const candidateOf = (id: string, job: DeadJob | undefined): Candidate =>
    job === undefined
      ? { id, version: '', class: 'not-dead', isIncluded: false }
      : {
          id,
          version: String(job.diedMs),
          class: 'dead',
          isIncluded: true,
          rank: job.createdMs,
          note: job.reason && `it died with ${errorText(job.reason)}`,
        };
  for (const id of ids) yield candidateOf(id, await findDeadJob(desk, id));
  if (ids.length > 0) return;
  for await (const jobs of readAllPages((page) => listDeadJobs(desk, input, { limit: 200, ...page })))
    yield* jobs.map((job) => candidateOf(job.id, job));
}

/** Returns false if the job has changed since the dry run. */
async function applyIfUnchanged(
  desk: Desk,
  { id, version }: Item,
  operation: 'relaunch' | 'discard',
): Promise<boolean> {
  if (String((await findDeadJob(desk, id))?.diedMs) !== version) return false;
  return (await (await openJobs(desk)).queue[operation]([id])) === 1;
}

const JOB_PLAN_DEFAULTS = {
  role: 'operator',
  operand: 'ids',
  parameters: SELECTION_PARAMETERS,
  isRepeatable: true,
  candidates: selectDeadJobs,
} as const;
const NOT_DEAD_PREDICTION = { 'not-dead': 'The job is not dead.' } as const;
const ALREADY_HANDLED_RESULT = changedResult('it was relaunched or discarded since the dry run');

/** Counting reads whole jobs, with their payloads. */
const MAX_DEAD_JOBS_TO_COUNT = 10;

export const deadJobsCheck = (desk: Desk): OverviewCheck => ({
  subject: 'the jobs',
  link: link('Jobs are dead', 'jobs list'),
  async holds() {
    const count = await countDeadJobs(desk, MAX_DEAD_JOBS_TO_COUNT);
    if (count === 1) return '1 job is dead.';
    return count > 0 && `${count}${count === MAX_DEAD_JOBS_TO_COUNT ? ' or more' : ''} jobs are dead.`;
  },
});

/** Counts up to `max` in one query. */
export const countDeadJobs = async ({ jobs }: Desk, max: number): Promise<number> =>
  jobs === undefined ? 0 : (await (await jobs()).queue.dead({ limit: max })).items.length;

export const JOB_PLAN_KINDS: readonly PlanKind[] = [
  definePlanKind({
    ...JOB_PLAN_DEFAULTS,
    name: 'jobs relaunch',
    title: 'Relaunch dead jobs',
    summary: 'Runs dead jobs again with the same ID and key.',
    ignoresLiveTraffic: true,
    classes: { dead: 'The job runs again, starting from its first attempt.', ...NOT_DEAD_PREDICTION },
    act: async ({ desk }, item) =>
      (await applyIfUnchanged(desk, item, 'relaunch'))
        ? { status: 'sent', receipt: undefined }
        : ALREADY_HANDLED_RESULT,
    async confirm({ desk }, { id }) {
      const job = await (await openJobs(desk)).views.show(id);
      if (job?.state === 'dead')
        return failedResult(`it failed again: ${job.error?.code}: ${job.error?.text}`);
      if (job?.state === 'cancelled') return changedResult('it was cancelled');
      return job?.state === 'done' ? { ...DONE, note: 'it succeeded' } : undefined;
    },
  }),
  definePlanKind({
    ...JOB_PLAN_DEFAULTS,
    name: 'jobs discard',
    title: 'Discard dead jobs',
    summary: 'Deletes dead jobs permanently.',
    warning: 'This cannot be undone.',
    classes: { dead: 'The job is deleted.', ...NOT_DEAD_PREDICTION },
    act: async ({ desk }, item) =>
      (await applyIfUnchanged(desk, item, 'discard')) ? DONE : ALREADY_HANDLED_RESULT,
  }),
];
