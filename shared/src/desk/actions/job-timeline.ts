/** Turns a job's stored outcomes and current state into a timeline. A failed attempt leaves only a count and the last error. */
import type { JobDetails, JobEnd } from '../../jobs/job-views.ts';
import type { Cell, Table } from '../core/view.ts';
import { errorText } from './jobs.ts';

type TimelineRow = readonly Cell[];

const OUTCOME_CELLS: Readonly<Record<string, Cell>> = {
  done: { text: 'Completed', tone: 'good' },
  dead: { text: 'Died', tone: 'error' },
  cancelled: { text: 'Cancelled', tone: 'warning' },
};

const formatMs = (ms: number): string =>
  ms < 1_000 ? `${Math.round(ms)} ms` : `${(ms / 1_000).toFixed(1)} s`;

function outcomeRows(
  { outcome, finishedAt, pickedUpMs, ranMs }: JobEnd,
  attemptLabel: string,
  error?: string,
): TimelineRow[] {
  const title = OUTCOME_CELLS[outcome] ?? outcome;
  if (ranMs === undefined) return [[finishedAt, title, error]];
  const waitText = pickedUpMs === undefined ? '' : `Waited ${formatMs(pickedUpMs)} for a worker.`;
  return [
    [new Date(finishedAt.getTime() - ranMs), `${attemptLabel} started`, waitText],
    [finishedAt, title, `Ran for ${formatMs(ranMs)}. ${error ?? ''}`.trim()],
  ];
}

/** `error` is the last error, if it belongs to these attempts. */
function failedRows(count: number, error = ''): TimelineRow[] {
  if (count < 1 && error === '') return [];
  // An attempt that failed because of an outage does not count, but it leaves its error.
  const attemptsLabel = count < 1 ? 'An attempt' : count === 1 ? 'Attempt 1' : `Attempts 1 to ${count}`;
  return [[undefined, { text: `${attemptsLabel} failed`, tone: 'warning' }, error && `Last error: ${error}`]];
}

function unfinishedRows(job: JobDetails): TimelineRow[] {
  const { state, attempts, runAt, lease, cancelAsked } = job;
  if (state !== 'running') {
    const nextAttemptText = `Attempt ${attempts + 1} is ${state === 'ready' ? 'waiting for a worker' : 'scheduled'}`;
    return [...failedRows(attempts, errorText(job.error)), [runAt, nextAttemptText, '']];
  }
  const details = [lease && `Worker: ${lease.owner}.`, cancelAsked && 'Cancellation was requested.'];
  return [
    ...failedRows(attempts - 1, errorText(job.error)),
    ['Now', `Attempt ${attempts} is running`, details.filter(Boolean).join(' ')],
  ];
}

function finishedRows(job: JobDetails, jobEnd: JobEnd | undefined): TimelineRow[] {
  const error = job.state === 'dead' ? errorText(job.error) : undefined;
  // Postgres keeps a dead job for longer than its log entry.
  if (jobEnd === undefined) return [[undefined, OUTCOME_CELLS[job.state], error]];
  const wasRunning = jobEnd.ranMs !== undefined || job.state === 'dead';
  return [
    ...failedRows(job.attempts - (wasRunning ? 1 : 0)),
    ...outcomeRows(jobEnd, `Attempt ${Math.max(job.attempts, 1)}`, error),
  ];
}

export function jobTimeline(job: JobDetails): Table {
  const isFinished = job.state in OUTCOME_CELLS;
  const outcomesBeforeRelaunch = isFinished ? job.ends.slice(0, -1) : job.ends;
  return {
    kind: 'table',
    layout: 'timeline',
    title: 'Timeline',
    columns: ['Time', 'Event', 'Details'],
    rows: [
      [job.createdAt, 'Enqueued', ''],
      ...outcomesBeforeRelaunch.flatMap((jobEnd) => [
        ...outcomeRows(jobEnd, 'Last attempt'),
        [undefined, 'Relaunched', ''],
      ]),
      ...(isFinished ? finishedRows(job, job.ends.at(-1)) : unfinishedRows(job)),
    ],
    empty: '',
  };
}
