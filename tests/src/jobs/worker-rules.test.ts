/** Tests a job worker whose process stalls or whose clock is skewed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Clock } from '#shared/core/clock.ts';
import { storeUnavailable, TransientError } from '#shared/core/errors.ts';
import type { LogFields } from '#shared/core/log.ts';
import { ack } from '#shared/core/outcome.ts';
import type { Job } from '#shared/jobs/job.ts';
import { memoryJobs, type MemoryJobTransaction } from '#shared/jobs/memory/index.ts';
import { memoryJobTable } from '#shared/jobs/memory/table.ts';
import { complete, type JobContext, type JobOutcome } from '#shared/jobs/outcome.ts';
import { worker } from '#shared/jobs/worker.ts';
import { virtualClock } from '#shared/testing/index.ts';
import { faultsByCall, type Fault } from '#shared/testing/engine/faults.ts';
import { startProcess } from '#shared/testing/engine/process.ts';

type Handle = (job: Job, context: JobContext<MemoryJobTransaction>) => Promise<JobOutcome>;
type Parts = Readonly<{
  handle: Handle;
  faults?: Readonly<Record<string, Fault>>;
  /** The wall clock skew of the process. */
  wrongMs?: number;
  concurrency?: number;
}>;

function world() {
  const clock = virtualClock();
  const table = memoryJobTable();
  const store = memoryJobs({ clock, table });
  const events: unknown[] = [];
  const start = ({ handle, faults = {}, wrongMs = 0, concurrency = 1 }: Parts) => {
    const process = startProcess(clock, {
      lost: (_request, how) => storeUnavailable(how),
      faultOf: faultsByCall(faults),
    });
    const own: Clock = { ...process.clock, now: () => clock.now() + wrongMs };
    const line = (_text: string, { event }: LogFields = {}): void => void events.push(event);
    const roles = { r: { runTimeout: '10m', retry: { min: '10s' }, handle: { k: handle } } } as const;
    const running = worker(memoryJobs({ clock, table, network: process.call }), roles, {
      clock: own,
      log: { info: line, warn: line, error: line },
      random: () => 0.5,
      drainOnSigterm: false,
      concurrency,
    });
    return { process, running };
  };
  const enqueue = (payload: string, maxAttempts = 3) =>
    store.transact((tx) => store.write(tx, [{ role: 'r', kind: 'k', payload, maxAttempts }]));
  const ends = (): string[] =>
    table.log.map(({ state, attempts, crashes }) => `${state}, attempt ${attempts}, ${crashes} crashes`);
  return { clock, table, events, start, enqueue, ends };
}

test('T3: a job is released without using an attempt if its lease is nearly over when the claim returns', async () => {
  const { clock, table, start, enqueue } = world();
  const starts: number[] = [];
  const handle: Handle = async (job) => {
    starts.push(job.attempt, Math.round(clock.monotonic()));
    return ack();
  };
  await enqueue('x');
  const { process } = start({ handle, faults: { 'exchange 1': { kind: 'none', afterMs: 29_000 } } });
  // The claim's reply arrives after 29 s, when the lease has nearly expired. The worker must release the job before
  // another worker could take it over.
  await clock.advance(28_000);
  assert.equal([...table.jobs.values()][0]?.state, 'running');
  await clock.advance(3_000);
  assert.deepEqual(starts, [1, 30_000], 'released, and claimed anew with its first attempt');
  process.crash();
});

test("T4: a run's deadline counts from when the claim was sent, even if the reply is slow", async () => {
  const { clock, start, enqueue } = world();
  const aborted: number[] = [];
  const handle: Handle = (_job, { signal }) =>
    new Promise((resolve) => {
      signal.addEventListener('abort', () => {
        aborted.push(clock.monotonic());
        resolve(ack());
      });
    });
  await enqueue('x');
  // The reply to the first claim takes 15 s, and every later claim or lease renewal fails.
  const lost = Object.fromEntries(
    Array.from({ length: 50 }, (_, n): [string, Fault] => [`exchange ${n + 2}`, { kind: 'refused' }]),
  );
  start({ handle, faults: { 'exchange 1': { kind: 'none', afterMs: 15_000 }, ...lost } });
  await clock.advance(40_000);
  assert.deepEqual(aborted, [30_000]);
});

test('T5: a clock skew of one minute in either direction does not affect leases or retry times', async () => {
  for (const wrongMs of [-60_000, 60_000]) {
    const { clock, start, enqueue, ends } = world();
    const starts: number[] = [];
    const handle: Handle = async (job) => {
      starts.push(clock.monotonic());
      if (job.attempt === 1) throw new TransientError('BROKEN', 'it broke');
      await new Promise<void>((resolve) => clock.after(100_000, resolve));
      return ack();
    };
    await enqueue('x');
    start({ handle, wrongMs });
    await clock.advance(5_000);
    start({ handle });
    await clock.advance(200_000);
    const pauseMs = (starts[1] ?? 0) - (starts[0] ?? 0);
    assert.ok(starts.length === 2 && pauseMs >= 7_500 && pauseMs <= 10_000, starts.join(' '));
    assert.deepEqual(ends(), ['done, attempt 2, 0 crashes']);
  }
});

test('T10: a job that crashes its process is dead after three crashes, and the other jobs complete', async () => {
  const { clock, start, enqueue, ends } = world();
  const seat = (): void => {
    const { process } = start({
      concurrency: 10,
      async handle(job) {
        const isPoison = job.payload === 'poison';
        await new Promise<void>((resolve) => process.clock.after(isPoison ? 5_000 : 6_000, resolve));
        if (!isPoison) return ack();
        process.crash();
        clock.after(1_000, seat);
        return new Promise(() => {});
      },
    });
  };
  for (let innocent = 0; innocent < 9; innocent += 1) await enqueue('innocent', 10);
  await enqueue('poison', 10);
  seat();
  await clock.advance(900_000);
  assert.deepEqual(
    ends().toSorted((one, other) => one.localeCompare(other)),
    ['dead, attempt 3, 3 crashes', ...Array.from({ length: 9 }, () => 'done, attempt 2, 1 crashes')],
  );
});

test('T23: a worker that stalls past its lease aborts the job, and another worker completes it once', async () => {
  const { clock, start, enqueue, ends, events } = world();
  const seen: string[] = [];
  await enqueue('x');
  const { process } = start({
    async handle(_job, { signal }) {
      await new Promise<void>((resolve) => process.clock.after(20_000, resolve));
      seen.push(`aborted: ${signal.aborted}`);
      return ack();
    },
  });
  await clock.advance(5_000);
  process.pause(60_000);
  await clock.advance(1_000);
  start({
    async handle() {
      seen.push('again');
      return ack();
    },
  });
  await clock.advance(120_000);
  assert.deepEqual([seen, ends()], [['again', 'aborted: true'], ['done, attempt 2, 1 crashes']]);
  assert.ok(events.includes('job_lease_lost') && events.includes('event_loop_blocked'), events.join(' '));
});

test('transaction() fails with TRANSACTION_OVER after the handler has finished', async () => {
  const { clock, start, enqueue } = world();
  const contexts: JobContext<MemoryJobTransaction>[] = [];
  await enqueue('acks');
  await enqueue('throws');
  start({
    async handle({ payload }, context) {
      contexts.push(context);
      if (payload === 'throws') throw new Error('it broke');
      return ack();
    },
  });
  await clock.advance(100);
  assert.equal(contexts.length, 2);
  for (const context of contexts)
    await clock.until(assert.rejects(context.transaction(), { code: 'TRANSACTION_OVER' }), 100);
});

test('a worker with free slots runs chained jobs without waiting for the next poll', async () => {
  const { clock, start, enqueue, ends } = world();
  await enqueue('first');
  start({
    concurrency: 4,
    async handle({ id }) {
      if (id === '5') await enqueue('left to the poll');
      return complete({ enqueue: [{ role: id === '5' ? 'other' : 'r', kind: 'k', payload: 1 }] });
    },
  });
  await clock.advance(500);
  assert.equal(ends().length, 5);
});

test('a worker runs jobs that were interrupted by a crash one after another, without waiting for a poll', async () => {
  const { clock, table, start, enqueue, ends } = world();
  for (let count = 0; count < 5; count += 1) await enqueue('suspect');
  for (const [id, record] of table.jobs) table.jobs.set(id, { ...record, crashes: 1 });
  start({ concurrency: 4, handle: async () => ack() });
  await clock.advance(500);
  assert.equal(ends().length, 5);
});

/**
 * Returns faults that lose the reply to the first claim, and then reject the first `adoptions` attempts to recover the
 * claimed jobs (`adopt`).
 */
const outage = (adoptions: number): Record<string, Fault> => ({
  'exchange 1': { kind: 'reply lost' },
  ...Object.fromEntries(Array.from({ length: adoptions }, (_, n) => [`adopt ${n + 1}`, { kind: 'refused' }])),
});

test('T21: a worker that holds no job stops within two seconds while the store is down', async () => {
  const { clock, start } = world();
  const { running } = start({ handle: async () => ack(), faults: outage(50) });
  await clock.advance(12_000);
  await clock.until(running.stop(), 60_000);
  assert.ok(clock.monotonic() <= 14_000, `${clock.monotonic()} ms`);
});

test('T21: a worker that stops during a short outage releases a job whose claim reply was lost', async () => {
  const { clock, table, start, enqueue } = world();
  await enqueue('x');
  const { running } = start({ handle: async () => ack(), faults: outage(2) });
  await clock.advance(100);
  await clock.until(running.stop(), 60_000);
  const job = table.jobs.get(1);
  assert.deepEqual([job?.state, job?.attempts, job?.call], ['ready', 0, 1]);
});
