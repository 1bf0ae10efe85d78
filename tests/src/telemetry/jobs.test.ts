/** Tests job telemetry: enqueue and run results, wait times, the two health gauges and traces. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { trace } from '@opentelemetry/api';
import { PermanentError } from '#shared/core/errors.ts';
import { silent } from '#shared/core/log.ts';
import { ack } from '#shared/core/outcome.ts';
import { jobs } from '#shared/jobs/jobs.ts';
import { memoryJobs } from '#shared/jobs/memory/index.ts';
import { complete } from '#shared/jobs/outcome.ts';
import { worker } from '#shared/jobs/worker.ts';
import { virtualClock } from '#shared/testing/index.ts';
import { registerSdk } from './sdk.ts';

const NAME = 'pubsub_guarantees.';

test('job metrics count enqueues, runs and rescues, and the gauges match health()', async (t) => {
  const sdk = registerSdk();
  t.after(() => sdk.close());
  const clock = virtualClock();
  const store = memoryJobs({ clock });
  const queue = jobs(store, { clock });
  const base = { role: 'r', kind: 'k' } as const;
  await queue.submit([
    { ...base, payload: 'good', key: 'a' },
    { ...base, payload: 'good', key: 'a' },
    { ...base, payload: 'other', key: 'a' },
    { ...base, payload: 'bad' },
  ]);
  // Simulates a worker that crashes after its claim.
  const claim = { roles: [{ role: 'r', leaseMs: 1_000 }], limit: 1, suspect: true, ageingMs: 60_000 };
  await store.exchange('dead', 1, { renew: [], settle: [], claim });
  await clock.advance(10_000);
  const handle = {
    async k(job: Readonly<{ payload: unknown }>) {
      await new Promise<void>((resolve) => clock.after(2_000, resolve));
      if (job.payload === 'bad') throw new PermanentError('NEVER', 'no');
      return ack();
    },
  };
  const options = { clock, log: silent, random: () => 0.5, drainOnSigterm: false };
  const running = worker(store, { r: { runTimeout: '1m', handle } }, options);
  await clock.advance(20_000);

  /** Returns a metric's values, keyed by their formatted attributes. */
  const points = async (name: string): Promise<Readonly<Record<string, number>>> => {
    const found = await sdk.points(`${NAME}${name}`);
    return Object.fromEntries(
      found.map(({ attributes, value }) => [
        Object.entries(attributes)
          .map(([key, one]) => `${key.replace(NAME, '')}=${String(one)}`)
          .join(' '),
        value,
      ]),
    );
  };
  assert.deepEqual(await points('jobs.enqueued'), {
    'role=r answer=enqueued': 2,
    'role=r answer=repeated': 1,
    'role=r answer=conflict': 1,
  });
  assert.deepEqual(await points('jobs.outcomes'), {
    'role=r outcome=dead reason=NEVER': 1,
    'role=r outcome=done': 1,
  });
  assert.deepEqual(await points('jobs.rescued'), { 'answer=ready': 1 });
  assert.deepEqual(await points('jobs.pick_up.duration'), { 'role=r': 2 });
  const [run] = await sdk.points(`${NAME}jobs.run.duration`);
  assert.deepEqual([run?.value, run?.sum], [2, 4]);

  await clock.advance(2_000_000);
  const { vitals } = await queue.health();
  assert.deepEqual(await points('jobs.backlog.mean'), { '': vitals.meanBacklog });
  assert.deepEqual(await points('jobs.pick_up.percentile'), { '': 12 });
  assert.equal(vitals.pickUpP95Ms, 12_000);
  assert.deepEqual([await points('jobs.backlog'), await points('jobs.dead')], [{ '': 0 }, { '': 1 }]);
  await clock.advance(3_700_000);
  assert.deepEqual(await points('jobs.pick_up.percentile'), { '': 0 });
  await running.stop();
});

test('a worker does not query the store for gauges if no OpenTelemetry SDK is registered', async () => {
  const clock = virtualClock();
  const asked: string[] = [];
  const store = memoryJobs({
    clock,
    network(request, send) {
      asked.push(request);
      return send();
    },
  });
  const options = { clock, log: silent, random: () => 0.5, drainOnSigterm: false };
  const running = worker(store, { r: { runTimeout: '1m', handle: {} } }, options);
  await clock.advance(180_000);
  assert.ok(asked.includes('tidy') && !asked.includes('vitals'), 'as without one');
  await running.stop();
});

test("one trace links the enqueue, each run, the next job and the job's published messages", async (t) => {
  const sdk = registerSdk();
  t.after(() => sdk.close());
  const clock = virtualClock();
  const store = memoryJobs({ clock });
  await trace.getTracer('test').startActiveSpan('request', async (span) => {
    await store.submit([{ role: 'r', kind: 'first', payload: 1 }]);
    span.end();
  });
  const handle = {
    async first({ attempt }: Readonly<{ attempt: number }>) {
      if (attempt === 1) throw new RangeError('a text with data of the job');
      return complete({ enqueue: [{ role: 'r', kind: 'second', payload: 2 }] });
    },
    second: async () => complete({ publish: [{ topic: 'done', data: Buffer.from('x'), attributes: {} }] }),
  };
  const running = worker(
    store,
    { r: { runTimeout: '1m', handle } },
    { clock, log: silent, drainOnSigterm: false },
  );
  await clock.advance(60_000);
  await running.stop();

  const spans = sdk.spans();
  const ids = spans.map((span) => span.spanContext().spanId);
  assert.deepEqual(
    spans.map(({ name, parentSpanContext, status }) => [name, parentSpanContext?.spanId, status.message]),
    [
      ['request', undefined, undefined],
      ['job r first', ids[0], 'RangeError'],
      ['job r first', ids[0], undefined],
      ['job r second', ids[2], undefined],
    ],
  );
  const published = Buffer.from(store.rows()[0]!.row.message);
  assert.ok(published.includes(`00-${spans[0]?.spanContext().traceId}-${ids[3]}-01`));
});
