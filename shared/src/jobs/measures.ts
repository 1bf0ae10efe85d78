/**
 * What is measured and traced of jobs. Attributes of metrics are roles, outcomes and codes: never an ID or a key.
 *
 * The gauges say what `health` judges by, from the database's own figures; each worker takes them once a minute, so that
 * they go on while any worker is there.
 */
import { SpanKind } from '@opentelemetry/api';
import { ATTRIBUTE } from '../core/attributes.ts';
import type { Log } from '../core/log.ts';
import { ATTR, count, gauge, isMeasured, record } from '../telemetry/instruments.ts';
import { inSpan, isTracing, setFailure, type SpanParts } from '../telemetry/spans.ts';
import { contextOf, logOf } from '../telemetry/stages.ts';
import { remoteContext } from '../telemetry/trace-context.ts';
import type { Vitals } from './health.ts';
import type { ClaimedJob, Enqueued, NewJob } from './job.ts';
import type { JobStore, Rescued } from './job-store.ts';

/** What became of a run: the state of its job, or how it lost it. */
type RunOutcome = 'done' | 'dead' | 'cancelled' | 'waiting' | 'ready' | 'running' | 'stolen' | 'lost';

/**
 * One span for a run, as a child of the span that enqueued its job. `work` gets a log that names the trace; `failureOf`
 * answers the code of a run that has not completed its job.
 */
export function traceRun<End>(
  { id, role, kind, attempt, traceparent }: ClaimedJob,
  log: Log,
  work: (log: Log) => Promise<End>,
  failureOf: (end: End) => string | undefined,
): Promise<End> {
  const remote = traceparent === null ? undefined : remoteContext({ [ATTRIBUTE.traceparent]: traceparent });
  if (remote === undefined && !isTracing()) return work(log);
  const parts = (): SpanParts => ({
    name: `job ${role} ${kind}`,
    kind: SpanKind.CONSUMER,
    attributes: { [ATTR.role]: role, 'pubsub_guarantees.job': id, 'pubsub_guarantees.attempt': attempt },
  });
  return inSpan(parts, remote, async (span) => {
    const end = await work(logOf(contextOf(span), log));
    const code = failureOf(end);
    if (code !== undefined) setFailure(span, code);
    return end;
  });
}

export function measureEnqueued(jobs: readonly NewJob[], answers: readonly Enqueued[]): void {
  if (!isMeasured()) return;
  for (const [index, { kind }] of answers.entries()) {
    count('jobsEnqueued', { [ATTR.role]: jobs[index]?.role ?? '', [ATTR.answer]: kind });
  }
}

/** By the store's clock, from when the job was ready to its claim. */
export const measureStart = ({ role, claimedMs, readyMs }: ClaimedJob): void =>
  record('jobPickUp', claimedMs - readyMs, { [ATTR.role]: role });

/** `reason` is the code of a failure. */
export function measureEnd({ role }: ClaimedJob, outcome: RunOutcome, reason?: string): void {
  const attributes = { [ATTR.role]: role, [ATTR.outcome]: outcome };
  count('jobOutcomes', { ...attributes, ...(reason !== undefined && { [ATTR.reason]: reason }) });
}

export const measureRun = (role: string, milliseconds: number): void =>
  record('jobRun', milliseconds, { [ATTR.role]: role });

export function measureRescued({ rescued, dead, cancelled }: Rescued): void {
  for (const [answer, many] of Object.entries({ ready: rescued, dead, cancelled })) {
    if (many > 0) count('jobsRescued', { [ATTR.answer]: answer }, many);
  }
}

/** The window of both thresholds. */
const WINDOW_MS = 3_600_000;

/** Asks nothing of the store where no SDK measures. */
export async function measureVitals<Tx>(store: Pick<JobStore<Tx>, 'vitals'>): Promise<void> {
  if (!isMeasured()) return;
  measured(await store.vitals(WINDOW_MS));
}

function measured({ backlog, meanBacklog, coveredMs, pickUpP95Ms, dead }: Vitals): void {
  gauge('jobBacklog', backlog, {});
  gauge('deadJobs', dead, {});
  // As in `health`: a mean of a few minutes is none.
  if (meanBacklog !== undefined && coveredMs >= WINDOW_MS / 2) gauge('meanJobBacklog', meanBacklog, {});
  // Without a run none is late; a gauge keeps its last value otherwise.
  gauge('jobPickUpP95', (pickUpP95Ms ?? 0) / 1_000, {});
}
