/**
 * Metrics and spans for jobs. Metric attributes are roles, outcomes and codes, never IDs or keys.
 *
 * The gauges show the measurements that `health` uses. Every worker reads them from the database once a minute, so they
 * continue while any worker is running.
 */
import { SpanKind } from '@opentelemetry/api';
import { ATTRIBUTE } from '../core/attributes.ts';
import type { Log } from '../core/log.ts';
import { ATTR, count, gauge, isMeasured, record } from '../telemetry/instruments.ts';
import { inSpan, isTracing, setFailure, type SpanParts } from '../telemetry/spans.ts';
import { contextOf, withTraceFields } from '../telemetry/stages.ts';
import { remoteContext } from '../telemetry/trace-context.ts';
import type { Vitals } from './health.ts';
import type { ClaimedJob, Enqueued, NewJob } from './job.ts';
import type { JobStore, Rescued } from './job-store.ts';

/** A run's result: the job's new state, or how the run lost the job. */
type RunOutcome = 'done' | 'dead' | 'cancelled' | 'waiting' | 'ready' | 'running' | 'stolen' | 'lost';

/**
 * Runs `work` in a child of the span that enqueued the job. `work` receives a log that includes the trace ID.
 * `failureOf` returns the error code of a failed run.
 */
export function traceRun<End>(
  { id, role, kind, attempt, traceparent }: ClaimedJob,
  log: Log,
  work: (log: Log) => Promise<End>,
  failureOf: (end: End) => string | undefined,
): Promise<End> {
  const parentContext =
    traceparent === null ? undefined : remoteContext({ [ATTRIBUTE.traceparent]: traceparent });
  if (parentContext === undefined && !isTracing()) return work(log);
  const buildSpanParts = (): SpanParts => ({
    name: `job ${role} ${kind}`,
    kind: SpanKind.CONSUMER,
    attributes: { [ATTR.role]: role, 'pubsub_guarantees.job': id, 'pubsub_guarantees.attempt': attempt },
  });
  return inSpan(buildSpanParts, parentContext, async (span) => {
    const end = await work(withTraceFields(contextOf(span), log));
    const code = failureOf(end);
    if (code !== undefined) setFailure(span, code);
    return end;
  });
}

export function measureEnqueued(jobs: readonly NewJob[], results: readonly Enqueued[]): void {
  if (!isMeasured()) return;
  for (const [index, { kind }] of results.entries()) {
    count('jobsEnqueued', { [ATTR.role]: jobs[index]?.role ?? '', [ATTR.answer]: kind });
  }
}

/** Records the time from ready to claimed, by the store's clock. */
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
  for (const [jobState, jobCount] of Object.entries({ ready: rescued, dead, cancelled })) {
    if (jobCount > 0) count('jobsRescued', { [ATTR.answer]: jobState }, jobCount);
  }
}

/** The period for the mean backlog and the pick-up percentile. */
const VITALS_WINDOW_MS = 3_600_000;

/** Skips the store query if no metrics SDK is installed. */
export async function measureVitals<Tx>(store: Pick<JobStore<Tx>, 'vitals'>): Promise<void> {
  if (!isMeasured()) return;
  recordVitals(await store.vitals(VITALS_WINDOW_MS));
}

function recordVitals({ backlog, meanBacklog, coveredMs, pickUpP95Ms, dead }: Vitals): void {
  gauge('jobBacklog', backlog, {});
  gauge('deadJobs', dead, {});
  // As in `health`, the mean is ignored until the samples cover half of the period.
  if (meanBacklog !== undefined && coveredMs >= VITALS_WINDOW_MS / 2)
    gauge('meanJobBacklog', meanBacklog, {});
  // Report 0 if nothing ran, because a gauge would otherwise keep its last value.
  gauge('jobPickUpP95', (pickUpP95Ms ?? 0) / 1_000, {});
}
