/** Tests a worker whose store hangs or is unreachable. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../core/clock.ts';
import { storeUnavailable, TransientError } from '../core/errors.ts';
import type { LogFields } from '../core/log.ts';
import { ack } from '../core/outcome.ts';
import { virtualClock } from '../testing/index.ts';
import type { NewJob } from './job.ts';
import type { JobStore } from './job-store.ts';
import { jobs } from './jobs.ts';
import { memoryJobs, type MemoryJobTransaction } from './memory/index.ts';
import { memoryJobTable } from './memory/table.ts';
import { complete, type JobHandler } from './outcome.ts';
import { worker } from './worker.ts';
import type { RoleOptions } from './worker-options.ts';

type Store = JobStore<MemoryJobTransaction>;

const never = (): Promise<never> => new Promise(() => {});

function setUp() {
  const clock = virtualClock();
  const table = memoryJobTable();
  const direct = memoryJobs({ clock, table });
  const queue = jobs(direct, { clock });
  const lines: LogFields[] = [];
  const line = (_text: string, fields: LogFields = {}): void => void lines.push(fields);
  const net: { fault: (request: string) => Promise<never> | undefined } = { fault: () => undefined };
  const store = memoryJobs({ clock, table, network: (request, send) => net.fault(request) ?? send() });
  const start = (
    k: JobHandler<MemoryJobTransaction>,
    role: Partial<RoleOptions<MemoryJobTransaction>> = {},
    changes: Partial<Store> = {},
  ) =>
    worker(
      { ...store, ...changes },
      { r: { runTimeout: '10m', handle: { k }, ...role } },
      {
        clock,
        log: { info: line, warn: line, error: line },
        random: () => 0,
        drainOnSigterm: false,
        concurrency: 4,
      },
    );
  const submit = (...list: readonly Partial<NewJob>[]) =>
    queue.submit(list.map((job) => ({ role: 'r', kind: 'k', payload: 0, ...job })));
  const ends = (): string[] =>
    table.log.map(({ state, attempts, crashes }) => `${state} ${attempts} ${crashes}`);
  const logged = (name: string): LogFields[] => lines.filter(({ event }) => event === name);
  /** A handler that takes as many milliseconds as its payload specifies. */
  const work: JobHandler = ({ payload }) => sleep(clock, Number(payload)).then(() => ack());
  return { clock, table, direct, queue, net, start, submit, ends, logged, work };
}

test('while one store call hangs, the worker keeps its leases and claims other jobs', async () => {
  const { clock, net, start, submit, ends, work } = setUp();
  await submit({ payload: 60_000 });
  start(work);
  await clock.advance(9_000);
  net.fault = (request) => {
    if (request === 'exchange') net.fault = () => undefined;
    return request === 'exchange' ? never() : undefined;
  };
  await submit({});
  await clock.advance(7_000);
  assert.deepEqual(ends(), ['done 1 0']);
  await clock.advance(45_000);
  assert.deepEqual(ends(), ['done 1 0', 'done 1 0']);
});

for (const hung of ['exchange', 'begin', 'commit', 'rescue', 'tidy']) {
  test(`a worker stops within closeTimeout plus 7 s even if every ${hung} call to the store hangs`, async () => {
    const { clock, net, start, submit } = setUp();
    await submit({});
    const running = start(
      async (_job, { transaction }) => {
        await sleep(clock, 62_000);
        await transaction();
        return ack();
      },
      { lease: '1h' },
      { listen: never },
    );
    await clock.advance(1_000);
    net.fault = (request) => (request === hung ? never() : undefined);
    await clock.advance(62_000);
    await clock.until(running.stop(), 60_000);
    assert.ok(clock.monotonic() <= 63_000 + 32_000, `${clock.monotonic()} ms`);
  });
}

for (const [how, fault] of [
  ['rejects every call', () => Promise.reject(storeUnavailable('down'))],
  ['is silent', never],
] as const) {
  test(`if the store ${how} for longer than the lease, no job is recorded as crashed`, async () => {
    const { clock, net, start, submit, ends } = setUp();
    const handle: JobHandler = async ({ payload }) => {
      await sleep(clock, Number(payload));
      return payload === 3_000 ? complete({ enqueue: [{ role: 'other', kind: 'k', payload: 0 }] }) : ack();
    };
    await submit(...[2_000, 3_000, 50_000].map((payload) => ({ payload, maxAttempts: 1 })));
    start(handle);
    await clock.advance(300);
    start(handle);
    await clock.advance(700);
    net.fault = fault;
    await clock.advance(70_000);
    net.fault = () => undefined;
    await clock.advance(90_000);
    assert.deepEqual(ends(), ['done 1 0', 'done 1 0', 'done 1 0']);
  });
}

test("after a store outage, a crashed worker's job is logged as dead only after a grace period", async () => {
  const { clock, direct, net, start, submit, ends, logged, work } = setUp();
  await submit({ maxAttempts: 1 });
  const claim = { roles: [{ role: 'r', leaseMs: 30_000 }], limit: 1, suspect: false, ageingMs: 0 };
  await direct.exchange('a process that dies', 1, { renew: [], settle: [], claim });
  start(work);
  net.fault = () => Promise.reject(storeUnavailable('down'));
  await clock.advance(40_000);
  net.fault = () => undefined;
  await clock.advance(29_000);
  assert.deepEqual(ends(), []);
  await clock.advance(10_000);
  assert.deepEqual(
    logged('job_dead').map(({ job, role, kind, code }) => [job, role, kind, code]),
    [['1', 'r', 'k', 'CRASHED']],
  );
});

test('a job whose failures use no attempt backs off exponentially, and health reports FAILING', async () => {
  const { clock, queue, start, submit, ends } = setUp();
  const starts: number[] = [];
  await submit({ maxAttempts: 1 });
  start(async () => {
    if (starts.push(clock.monotonic()) <= 5) throw storeUnavailable('down');
    return ack();
  });
  await clock.advance(140_000);
  assert.equal((await queue.health()).ok, true);
  await clock.advance(60_000);
  assert.deepEqual(
    (await queue.health()).problems.map(({ code }) => code),
    ['FAILING'],
  );
  await clock.advance(120_000);
  const pauses = starts.slice(1).map((atMs, index) => Math.floor((atMs - (starts[index] ?? 0)) / 1_000));
  assert.deepEqual([pauses, ends(), (await queue.health()).ok], [[10, 20, 40, 80, 160], ['done 1 0'], true]);
});

test("after a store conflict, the worker resends a job's result without running the handler again", async () => {
  const { clock, direct, start, submit, ends } = setUp();
  let [runs, conflicts] = [0, 3];
  const exchange: Store['exchange'] = async (owner, call, what) => {
    if (what.settle.length === 0 || (conflicts -= 1) < 0) return direct.exchange(owner, call, what);
    const error = new TransientError('TRANSACTION_CONTENTION', 'locked');
    return { renewed: [], claimed: [], settled: [{ kind: 'refused', error }] };
  };
  await submit({ maxAttempts: 1 });
  start(
    async () => {
      runs += 1;
      return ack();
    },
    {},
    { exchange },
  );
  await clock.advance(2_500);
  assert.deepEqual(ends(), []);
  await clock.advance(1_000);
  assert.deepEqual([runs, ends()], [1, ['done 1 0']]);
});

test('submit rejects a payload with a bigint and names the path of the value', async () => {
  const { submit } = setUp();
  for (const value of [1n, 2n ** 60n]) {
    const submitting = submit({ payload: { items: [value] } as never });
    await assert.rejects(submitting, { code: 'INVALID_JOB', message: /^jobs\[0\]\.payload\.items\[0\] is / });
  }
});

test('cleanup runs again without its one-minute wait while expired records remain', async () => {
  const { clock, start, work } = setUp();
  const backlog = { left: 90_000, calls: 0 };
  // The database stores delete at most 20,000 records in one call.
  const tidy = async () => {
    const logged = Math.min(backlog.left, 20_000);
    backlog.left -= logged;
    backlog.calls += 1;
    return { keys: 0, logged };
  };
  start(work, {}, { tidy });
  await clock.advance(30_000);
  assert.deepEqual(backlog, { left: 0, calls: 6 });
});
