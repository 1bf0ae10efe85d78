/** The part of the job store contract that needs the OpenTelemetry SDK. */
import assert from 'node:assert/strict';
import { trace } from '@opentelemetry/api';
import type { JobStore } from '#shared/jobs/job-store.ts';
import { registerSdk } from '../telemetry/sdk.ts';

/**
 * Asserts that a job keeps the trace context of its enqueue, even after it dies and is relaunched. Enqueuing the same
 * job again outside that trace must count as a repeat, not a conflict.
 */
export async function assertKeepsTrace<Tx>(store: JobStore<Tx>): Promise<void> {
  const job = { role: 'traced', kind: 'k', payload: 1, key: 'traced', maxAttempts: 1 };
  const sdk = registerSdk();
  const { traceId, spanId } = await trace
    .getTracer('test')
    .startActiveSpan('request', (span) => store.submit([job]).then(() => span.spanContext()))
    .finally(sdk.close);
  assert.equal((await store.submit([job]))[0]?.kind, 'repeated');
  // The negative lease expires immediately. The job has only one attempt, so `store.rescue` then marks it as dead.
  const claim = { roles: [{ role: job.role, leaseMs: -1_000 }], limit: 1, suspect: true, ageingMs: 0 };
  for (const call of [1, 2]) {
    const [run] = (await store.exchange('w', call, { renew: [], settle: [], claim })).claimed;
    assert.ok(run !== undefined);
    assert.equal(run.traceparent, `00-${traceId}-${spanId}-01`);
    await store.rescue(1_000);
    assert.equal(await (call === 1 ? store.relaunch([run.id]) : store.discard([run.id])), 1);
  }
}
