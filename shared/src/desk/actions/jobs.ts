/**
 * The dead table of jobs: its list, and the plans that relaunch or discard from it. The version of an item is the time of
 * its death, so a job that has run and died again since the dry run is left alone.
 */
import { refused, refusedAs } from '../../core/errors.ts';
import type { DeadJob } from '../../jobs/job-store.ts';
import { displayablePayload } from '../../jobs/job-views.ts';
import { type Action, action, seesData, type Watch } from '../core/action.ts';
import { type Desk, notFound } from '../core/desk.ts';
import * as parameter from '../core/parameters.ts';
import { type Candidate, changed, DONE, failed, type Kind, kind, pagesOf, type Run } from '../plans/kind.ts';
import type { Item } from '../plans/plan.ts';
import { link, links, nextPage, onThisPage, type Values } from '../core/view.ts';

const NO_DATABASE = 'database of jobs: the desk has no DATABASE_URL, or JOBS_SCHEMA is none';

async function jobsOf({ jobs }: Desk) {
  if (jobs === undefined) throw notFound(NO_DATABASE);
  return jobs();
}

const FILTER = {
  role: parameter.text('only jobs of this role'),
  error: parameter.text('only those whose error contains this text'),
} as const;

const errorOf = ({ reason }: DeadJob): string => `${reason.code}: ${reason.text}`;

async function pageOf(
  desk: Desk,
  { role, error = '' }: parameter.InputOf<typeof FILTER>,
  page: Readonly<{ limit: number; after?: string }>,
) {
  const { items, next } = await (await jobsOf(desk)).queue.dead({ ...(role && { role }), ...page });
  return { items: items.filter((job) => errorOf(job).includes(error)), next };
}

/** The dead table lists by falling ID. */
async function findDead(desk: Desk, id: string): Promise<DeadJob | undefined> {
  if (!/^[1-9]\d{0,17}$/.test(id)) throw refused('ids', id, 'IDs of jobs, which are numbers');
  const { items } = await (await jobsOf(desk)).queue.dead({ limit: 1, after: String(BigInt(id) + 1n) });
  return items.find((job) => job.id === id);
}

const changesOf = (what: string, input: Values) => [
  link(`Relaunch ${what}`, 'jobs relaunch', input),
  link(`Discard ${what}`, 'jobs discard', input),
];

const list = action({
  name: 'jobs list',
  title: 'Dead jobs',
  summary: 'Lists the jobs that are dead, the newest first.',
  role: 'viewer',
  isInMenu: true,
  parameters: { ...FILTER, ...parameter.PAGE },
  async run(desk, input, actor) {
    if (desk.jobs === undefined) return { hasDatabase: false, jobs: [], nextPageToken: undefined };
    const { pageSize: limit, pageToken: after } = input;
    const { items, next } = await pageOf(desk, input, { limit, ...(after && { after }) });
    const jobs = items.map((job) => ({
      ...job,
      payload: seesData(actor) ? displayablePayload(job.payload) : 'hidden',
    }));
    return { hasDatabase: true, jobs, nextPageToken: next };
  },
  view: ({ hasDatabase, jobs, nextPageToken }, { role, error, pageSize, pageToken }) => [
    (role ?? error) !== undefined && links(...changesOf('all', { role, error })),
    {
      kind: 'table',
      title: 'The dead table',
      columns: ['ID', 'Role', 'Kind', 'Died', 'Error', 'Payload'],
      rows: jobs.map((job) => [
        job.id,
        link(job.role, 'jobs list', { role: job.role }),
        job.kind,
        new Date(job.diedMs),
        errorOf(job),
        JSON.stringify(job.payload).replace(/^(.{200}).+/su, '$1 …'),
      ]),
      empty: hasDatabase
        ? `No dead job${onThisPage(pageToken, nextPageToken)} fits the filter.`
        : `There is no ${NO_DATABASE}.`,
      select: { parameter: 'ids', values: jobs.map(({ id }) => id), calls: changesOf('the selected', {}) },
    },
    nextPage('jobs list', { role, error, pageSize }, nextPageToken),
  ],
});

const SELECTION = { ids: parameter.list('IDs of jobs, in place of a filter'), ...FILTER } as const;

async function* candidates({
  desk,
  input,
}: Run<parameter.InputOf<typeof SELECTION>>): AsyncGenerator<Candidate> {
  const { ids, role, error } = input;
  if ((ids.length === 0) === ((role ?? error) === undefined))
    throw refusedAs('the selection', 'unclear', 'either ids, or a role or an error');
  const candidateOf = (id: string, job: DeadJob | undefined): Candidate =>
    job === undefined
      ? { id, version: '', class: 'not-dead', isIncluded: false }
      : {
          id,
          version: String(job.diedMs),
          class: 'dead',
          isIncluded: true,
          rank: job.createdMs,
          note: errorOf(job),
        };
  for (const id of ids) yield candidateOf(id, await findDead(desk, id));
  if (ids.length > 0) return;
  for await (const jobs of pagesOf((page) => pageOf(desk, input, { limit: 200, ...page })))
    yield* jobs.map((job) => candidateOf(job.id, job));
}

/** False where the job is not dead as the dry run saw it. */
async function take(desk: Desk, { id, version }: Item, how: 'relaunch' | 'discard'): Promise<boolean> {
  if (String((await findDead(desk, id))?.diedMs) !== version) return false;
  return (await (await jobsOf(desk)).queue[how]([id])) === 1;
}

const OF_JOBS = {
  role: 'operator',
  operand: 'ids',
  parameters: SELECTION,
  isRepeatable: true,
  candidates,
} as const;
const NOT_DEAD = { 'not-dead': 'The dead table does not have it.' } as const;
const GONE = changed('it was relaunched or discarded since the dry run');

export const jobWatch = (desk: Desk): Watch => ({
  subject: 'the jobs',
  link: link('Jobs are dead', 'jobs list'),
  holds: async () =>
    desk.jobs !== undefined && (await (await desk.jobs()).queue.dead({ limit: 1 })).items.length > 0,
});

export const JOB_LISTS: readonly Action[] = [list];

export const JOB_KINDS: readonly Kind[] = [
  kind({
    ...OF_JOBS,
    name: 'jobs relaunch',
    title: 'Relaunch dead jobs',
    summary: 'Plans to run dead jobs again, under their ID and key.',
    classes: { dead: 'A worker of its role runs it, with all its attempts.', ...NOT_DEAD },
    act: async ({ desk }, item) =>
      (await take(desk, item, 'relaunch')) ? { status: 'sent', receipt: undefined } : GONE,
    async confirm({ desk }, { id }) {
      const job = await (await jobsOf(desk)).views.show(id);
      if (job?.state === 'dead') return failed(`it died again: ${job.error?.code}: ${job.error?.text}`);
      if (job?.state === 'cancelled') return changed('it was cancelled');
      return job?.state === 'done' ? DONE : undefined;
    },
  }),
  kind({
    ...OF_JOBS,
    name: 'jobs discard',
    title: 'Discard dead jobs',
    summary: 'Plans to delete dead jobs.',
    classes: { dead: 'It is deleted. This cannot be undone.', ...NOT_DEAD },
    act: async ({ desk }, item) => ((await take(desk, item, 'discard')) ? DONE : GONE),
  }),
];
