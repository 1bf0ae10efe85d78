/**
 * A read-only port that shows individual jobs to operators. It is separate from the store because workers do not need
 * it. A database account sees only the jobs of its roles.
 */
import { textOf } from '../core/errors.ts';
import { encodeJson } from '../input/json.ts';
import type { JobError, JobState, Json, Priority } from './job.ts';

export type UnfinishedState = 'ready' | 'running' | 'waiting';

/** A job that has not ended. */
export type JobView = Readonly<{
  id: string;
  role: string;
  kind: string;
  state: UnfinishedState;
  priority: Priority;
  /** The attempts used, including the current run. */
  attempts: number;
  maxAttempts: number;
  /** The number of runs whose lease expired, for example because the process died. */
  crashes: number;
  createdAt: Date;
  /** When the job became ready, or will become ready. */
  runAt: Date;
  /** Why its last run failed. */
  error?: JobError;
}>;

/** One time that a job ended. A retried dead job ends more than once. */
export type JobEnd = Readonly<{
  outcome: string;
  finishedAt: Date;
  /** `pickedUpMs` is the wait for a worker, and `ranMs` is the run time. Both are absent if the job never ran. */
  pickedUpMs?: number;
  ranMs?: number;
}>;

/** A job in any state. A job that is done no longer has its payload. */
export type JobDetails = Omit<JobView, 'state' | 'maxAttempts' | 'runAt' | 'priority'> &
  Readonly<{
    state: JobState;
    priority?: Priority;
    maxAttempts?: number;
    runAt?: Date;
    payload?: Json;
    /** For a running job: its worker's `owner` ID, and when the lease expires unless it is renewed. */
    lease?: Readonly<{ owner: string; until: Date }>;
    cancelAsked: boolean;
    /** Oldest first. Entries are kept for 14 days. */
    ends: readonly JobEnd[];
  }>;

/** A stored payload may be nested too deeply for `JSON.stringify`. A note replaces it, so that it cannot break a list. */
export function displayablePayload(payload: Json): Json {
  try {
    encodeJson(payload, 'the payload');
    return payload;
  } catch (error) {
    return `not shown: ${textOf(error)}`;
  }
}

export type JobListQuery = Readonly<{
  role?: string;
  state?: UnfinishedState;
  /** 1 to 500. */
  pageSize: number;
  /** The previous page's `nextPageToken`. */
  pageToken?: string;
}>;

type JobList = Readonly<{
  jobs: readonly JobView[];
  /** Absent on the last page. */
  nextPageToken?: string;
}>;

/** A job that is done or cancelled. */
export type FinishedJob = Pick<JobView, 'id' | 'role' | 'kind' | 'attempts'> & Readonly<{ finishedAt: Date }>;

export type JobViews = Readonly<{
  /** Jobs that have not ended, newest first. */
  list(query: JobListQuery): Promise<JobList>;
  /** Jobs that are done or cancelled and still in the log, newest first. */
  finished(
    query: Omit<JobListQuery, 'state'> & Readonly<{ state: 'done' | 'cancelled' }>,
  ): Promise<Readonly<{ jobs: readonly FinishedJob[]; nextPageToken?: string }>>;
  /** Returns undefined if the job does not exist or its log entries have expired. */
  show(id: string): Promise<JobDetails | undefined>;
}>;
