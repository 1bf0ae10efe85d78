/** Tests how long a worker retries failing jobs, and that those retries harm no other work. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { settleAlertEvent } from '../core/alert-events.ts';
import { sleep } from '../core/clock.ts';
import { storeUnavailable } from '../core/errors.ts';
import type { LogFields } from '../core/log.ts';
import { ack, retry } from '../core/outcome.ts';
import { virtualClock } from '../testing/index.ts';
import type { Job, NewJob } from './job.ts';
import { jobs } from './jobs.ts';
import { memoryJobs } from './memory/index.ts';
import { memoryJobTable } from './memory/table.ts';
import type { JobOutcome } from './outcome.ts';
import type { Recurrence } from './recurrence.ts';
import type { RoleOptions, WorkerOptions } from './worker-options.ts';
import { worker } from './worker.ts';

const [SECOND, MINUTE, HOUR] = [1_000, 60_000, 3_600_000];
/** The longest wait, and the polls that find the job. */
const RESUME_MS = 10 * MINUTE + 5 * SECOND;

const errorWith = (fields: object): Error => Object.assign(new Error('The call failed.'), fields);
const throwing = (error: unknown) => (): Promise<never> => Promise.reject(error);
const fail = throwing(new Error('The column is missing.'));
const FAILURES: Readonly<Record<string, () => unknown>> = {
  plain: fail,
  'status 429': throwing(errorWith({ status: 429 })),
  'status 503': throwing(errorWith({ status: 503 })),
  stripe: throwing(errorWith({ type: 'StripeAPIError', statusCode: 503 })),
  fetch: throwing(new TypeError('fetch failed', { cause: errorWith({ code: 'ECONNREFUSED' }) })),
  mongodb: throwing(errorWith({ name: 'MongoNetworkError' })),
  'returned 401': () => new Response(null, { status: 401 }),
  'own delay': () => retry(errorWith({ status: 429 }), '5s'),
};

/** The handler succeeds if it returns undefined. Times count from the start. */
function setUp(
  handle: (job: Job, context) => unknown,
  role: Partial<RoleOptions> = {},
  options: WorkerOptions = {},
) {
  const clock = virtualClock();
  const table = memoryJobTable();
  const store = memoryJobs({ clock, table });
  const queue = jobs(store, { clock });
  const lines: (LogFields & Readonly<{ atMs: number }>)[] = [];
  const note = (_text: string, fields: LogFields = {}): void => {
    settleAlertEvent(fields);
    lines.push({ ...fields, atMs: clock.monotonic() });
  };
  const runs = new Map<unknown, number>();
  const doneAt = new Map<unknown, number>();
  const k = async (job: Job, context): Promise<JobOutcome> => {
    runs.set(job.payload, (runs.get(job.payload) ?? 0) + 1);
    const result = await handle(job, context);
    if (result !== undefined) return result as JobOutcome;
    doneAt.set(job.payload, clock.monotonic());
    return ack();
  };
  const log = { info: note, warn: note, error: note };
  const start = () =>
    worker(
      store,
      { r: { runTimeout: '10m', handle: { k }, ...role } },
      { clock, log, random: () => 0.99, drainOnSigterm: false, ...options },
    );
  return {
    clock,
    queue,
    runs,
    doneAt,
    start,
    running: start(),
    now: () => clock.monotonic(),
    submit: (payload: string, job: Partial<NewJob> = {}) =>
      queue.submit([{ role: 'r', kind: 'k', payload, ...job }]),
    until: (atMs: number) => clock.advance(atMs - clock.monotonic()),
    logged: (name: string) => lines.filter(({ event }) => event === name),
    dead: () => [...table.dead.values()],
  };
}

test('a job outlasts an outage of twelve hours whatever its error, and resumes within ten minutes', async () => {
  const world = setUp(({ payload }) =>
    world.now() < 12 * HOUR ? FAILURES[payload as string]!() : undefined,
  );
  for (const name of Object.keys(FAILURES)) await world.submit(name);
  await world.until(12 * HOUR + RESUME_MS);
  assert.deepEqual(new Set(world.doneAt.keys()), new Set(Object.keys(FAILURES)));
});

test("a role's short backoff does not use up the default attempts within twelve hours", async () => {
  const { submit, until, runs, dead } = setUp(fail, { retry: { min: '1s', max: '1s' } });
  await submit('job');
  await until(12 * HOUR);
  assert.deepEqual(dead(), []);
  await until(13 * HOUR);
  assert.deepEqual([runs.get('job'), dead().length], [100, 1]);
});

test("every failure of the handler counts toward a job's own limit", async () => {
  const { submit, until, runs, dead } = setUp(({ payload }) => FAILURES[payload as string]!());
  for (const name of Object.keys(FAILURES)) await submit(name, { maxAttempts: 3 });
  await until(2 * MINUTE);
  assert.deepEqual([new Set(runs.values()), dead().length], [new Set([3]), Object.keys(FAILURES).length]);
});

test("an outage of the library's own store uses no attempt", async () => {
  const world = setUp(() => (world.now() < 20 * MINUTE ? retry(storeUnavailable('down')) : undefined));
  await world.submit('job', { maxAttempts: 1 });
  await world.until(20 * MINUTE + RESUME_MS);
  assert.deepEqual([...world.doneAt.keys()], ['job']);
});

test('countRemoteFailures is an unknown option', () => {
  assert.throws(
    () => setUp(fail, { countRemoteFailures: true } as never),
    /Unknown option "roles.r.countRemote/,
  );
});

for (const [name, handle] of Object.entries({
  throws: fail,
  'asks for a minute': () => retry(new Error('busy'), '1m'),
}))
  test(`a job that always ${name} is reported as stalled after an hour`, async () => {
    const { submit, until, logged, queue } = setUp(handle);
    await submit('job');
    await until(59 * MINUTE);
    assert.deepEqual(logged('work_stalled'), []);
    assert.partialDeepStrictEqual(await queue.health(), {
      problems: [{ code: 'FAILING' }],
      vitals: { failing: 1 },
    });
    await until(80 * MINUTE);
    assert.partialDeepStrictEqual(logged('work_stalled'), [{ work: 'job', code: 'FAILING' }]);
  });

test('a delayed job that fails for four minutes is not reported as stalled', async () => {
  const world = setUp(() => (world.now() < 2 * HOUR + 4 * MINUTE ? fail() : undefined));
  await world.submit('job', { after: '2h' });
  await world.until(2 * HOUR + 20 * MINUTE);
  assert.deepEqual([world.doneAt.size, world.logged('work_stalled')], [1, []]);
});

for (const [delay, readyMs, lateMs, job] of [
  ['5s', 2 * MINUTE, MINUTE, {}],
  ['10s', 25 * MINUTE, 15 * SECOND, { maxAttempts: 200 }],
  ['30m', 3 * HOUR, 31 * MINUTE, { maxAttempts: 50 }],
] as const)
  test(`a handler that polls every ${delay} stays prompt, and is not reported as stalled`, async () => {
    const world = setUp(() => (world.now() < readyMs ? retry(new Error('Not ready.'), delay) : undefined));
    await world.submit('video', job);
    await world.until(readyMs + lateMs);
    assert.deepEqual([world.doneAt.size, world.logged('work_stalled')], [1, []]);
  });

test('a job with its own limit of 100 attempts keeps its pace', async () => {
  const world = setUp(() => (world.now() < 6 * MINUTE ? retry(new Error('Not ready.'), '5s') : undefined));
  await world.submit('video', { maxAttempts: 100 });
  await world.until(6 * MINUTE + 10 * SECOND);
  assert.equal(world.doneAt.size, 1);
});

test('after their first three runs, failing jobs cause one warning a minute', async () => {
  const { submit, until, logged, runs } = setUp(fail);
  for (let index = 0; index < 100; index += 1) await submit(`job ${index}`);
  await until(HOUR);
  assert.ok([...runs.values()].every((count) => count > 10));
  assert.ok(logged('job_failed').length <= 3 * 100 + 60, `${logged('job_failed').length} warnings`);
});

test('the third timeout ends a job with the default attempts, even on another worker', async () => {
  const world = setUp(
    () => sleep(world.clock, HOUR),
    { runTimeout: '1m', retry: { min: '1m', max: '1m' } },
    { concurrency: 2 },
  );
  await world.submit('default');
  await world.submit('own limit', { maxAttempts: 5 });
  await world.until(70 * SECOND);
  await world.clock.until(world.running.stop());
  world.start();
  await world.until(15 * MINUTE);
  assert.deepEqual(
    world.dead().map(({ record, reason }) => [world.runs.get(record.payload), reason.code]),
    [
      [3, 'RUN_TOO_LONG'],
      [5, 'RUN_TOO_LONG'],
    ],
  );
});

test('T37: a flood of slow failures delays no healthy job by a minute, and drains after the recovery', async () => {
  const world = setUp(async ({ payload }) => {
    if ((payload as string).startsWith('good') || world.now() >= 2 * HOUR) return undefined;
    await sleep(world.clock, 10 * SECOND);
    return fail();
  });
  for (let minute = 0; minute < 120; minute += 1) {
    await world.submit(`good ${minute}`);
    await world.submit(`bad ${minute}`);
    await world.until((minute + 1) * MINUTE);
    assert.ok(world.doneAt.has(`good ${minute}`), `the healthy job of minute ${minute} must be done`);
  }
  await world.until(2 * HOUR + RESUME_MS);
  assert.equal(world.doneAt.size, 240);
});

test('T37: a failing job resumes although the queue is never empty', async () => {
  const world = setUp(async ({ payload }) => {
    if (payload === 'bad') return world.now() < 30 * MINUTE ? fail() : undefined;
    await world.submit('chain');
    return sleep(world.clock, 5 * SECOND);
  });
  for (const payload of ['bad', 'chain', 'chain']) await world.submit(payload);
  await world.until(31 * MINUTE + RESUME_MS);
  assert.ok(world.doneAt.has('bad'));
});

test("T37: a failing job leaves its customer's rate limit to healthy jobs", async () => {
  const limits = { startsPerKey: { most: 5, per: '1h' } } as const;
  const { submit, until, doneAt, runs } = setUp(({ payload }) => (payload === 'bad' ? fail() : undefined), {
    limits,
  });
  await submit('bad', { limitKey: 'customer' });
  const times = Array.from({ length: 15 }, (_, index) => (index + 1) * 20 * MINUTE);
  for (const atMs of times) await until(atMs).then(() => submit(`${atMs}`, { limitKey: 'customer' }));
  await until(6 * HOUR);
  const late = times.filter((atMs) => (doneAt.get(`${atMs}`) ?? Infinity) - atMs > MINUTE);
  assert.ok(late.length <= 2, `late: ${late.join()}`);
  assert.ok(runs.get('bad')! >= 8, 'the failing job must still be retried');
});

/** Runs an hourly job that fails for its first three times, and returns the errors of its dead jobs. */
async function failThreeTimes(change: Partial<Recurrence>) {
  const times = new Set<string>();
  const recurring = { hourly: { cron: '0 * * * *', role: 'r', kind: 'k', payload: null, ...change } };
  const world = setUp(({ id }) => (times.add(id).size <= 3 ? fail() : undefined), {}, { recurring });
  await world.until(4 * HOUR + 20 * MINUTE);
  const { waiting, ready } = await world.queue.counts();
  assert.deepEqual([times.size >= 4, waiting + ready], [true, 0]);
  return world.dead().map(({ reason }) => reason.text);
}

test("a cron job's failed time is dead with its error when the next time is due", async () => {
  for (const change of [{}, { payload: (dueTime: Date) => dueTime.toISOString() }])
    assert.deepEqual(await failThreeTimes(change), Array(3).fill('The column is missing.'));
});

test("a cron job's failed time is told of its last try once", async () => {
  const recurring = { hourly: { cron: '0 * * * *', role: 'r', kind: 'k', payload: null } };
  const lastTries = new Map<string, boolean[]>();
  const handle = ({ id }, { isLastTry }) => (
    lastTries.set(id, [...(lastTries.get(id) ?? []), isLastTry]), fail()
  );
  const world = setUp(handle, {}, { recurring });
  await world.until(3 * HOUR);
  const [first] = lastTries.values();
  assert.deepEqual([first.length > 10, first.indexOf(true)], [true, first.length - 1]);
});

test('with missed: all or its own limit, a cron job keeps retrying each failed time', async () => {
  for (const change of [{ missed: 'all' }, { maxAttempts: 99 }] as const)
    assert.deepEqual(await failThreeTimes(change), []);
});

test("a cron time does not end another job of the cron job's kind", async () => {
  const recurring = { often: { cron: '* * * * *', role: 'r', kind: 'k', payload: null } };
  const world = setUp(({ payload }) => (payload === null ? undefined : fail()), {}, { recurring });
  await world.submit('other');
  await world.until(20 * MINUTE);
  assert.deepEqual([world.runs.get('other')! > 3, world.dead()], [true, []]);
});
