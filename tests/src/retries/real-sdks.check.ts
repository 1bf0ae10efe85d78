/**
 * Work outlasts an 11-hour outage of a provider on every route. Each try really calls the provider's SDK, and time stands
 * still during the call. The provider fails in five ways, each for a fifth of the outage.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { toOutcome } from '#shared/app/handler-result.ts';
import type { JobsUnderTest } from '#shared/contracts/jobs/kit.ts';
import { systemClock } from '#shared/core/clock.ts';
import { jobs } from '#shared/jobs/jobs.ts';
import { worker } from '#shared/jobs/worker.ts';
import { openMongodbJobs } from '../jobs/mongodb-jobs.ts';
import { openJobs } from '../jobs/postgres-jobs.ts';
import { hasMongod, NO_MONGOD, startMongodb } from '../support/mongodb-server.ts';
import { needsPostgres, postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { FAILURES, type Sdk, SDKS, startProvider, type Status } from './provider.ts';
import { HOUR_MS, MINUTE_MS, recordEvents, type RouteRun, ROUTES, runProxy, type Work } from './routes.ts';

const OUTAGE_MS = 11 * HOUR_MS;
const MAX_ALERT_MS = 80 * MINUTE_MS;
/**
 * The longest backoff, and one minute for a sweep or for a pulled message's wait in its process. The rest is for one
 * virtual step and the simulated latencies.
 */
const MAX_RESUME_MS = 11 * MINUTE_MS + 15_000;
const VIRTUAL_STEP_MS = 10_000;
/** It divides the longest backoff, so it does not lengthen that wait. */
const STORE_STEP_MS = 2 * MINUTE_MS;

type Outage = Readonly<{
  sdks: readonly Sdk[];
  /** Selects the first way of failing, which meets the short waits. */
  offset: number;
  stepMs: number;
  /** Starts one piece of work for each SDK. */
  start(works: readonly Work[]): RouteRun | Promise<RouteRun>;
}>;

async function assertOutlastsOutage(t: TestContext, { sdks, offset, stepMs, start }: Outage): Promise<void> {
  let elapsedMs = (): number => 0;
  function readStatus(): Status {
    const phase = Math.floor((elapsedMs() / OUTAGE_MS) * FAILURES.length);
    return phase < FAILURES.length ? FAILURES[(phase + offset) % FAILURES.length]! : 200;
  }
  const openCalls: Promise<unknown>[] = [];
  const callers = await Promise.all(
    sdks.map(async (sdk) => {
      const call = await startProvider(t, sdk, readStatus);
      const caller = { triesAtMs: [] as number[], failures: new Set<Status>(), successes: 0 };
      async function work(): Promise<void> {
        const [status, result] = [readStatus(), call()];
        caller.triesAtMs.push(elapsedMs());
        openCalls.push(result.catch(() => caller.failures.add(status)));
        await result;
        caller.successes += 1;
      }
      return Object.assign(caller, { sdk, work });
    }),
  );
  const run = await start(callers.map(({ work }) => work));
  elapsedMs = () => run.elapsedMs();
  let alertMs = Infinity;
  while (elapsedMs() < OUTAGE_MS + 2 * MAX_RESUME_MS) {
    await run.advance(stepMs);
    await Promise.all(openCalls.splice(0));
    assert.ok(!run.hasEnded(), `the work ended in minute ${elapsedMs() / MINUTE_MS}`);
    if (alertMs === Infinity && run.hasAlert()) alertMs = elapsedMs();
  }

  assert.ok(alertMs <= MAX_ALERT_MS, `the first alert opened in minute ${alertMs / MINUTE_MS}`);
  for (const { sdk, triesAtMs, failures, successes } of callers) {
    assert.deepEqual([failures, successes], [new Set(FAILURES), 1], sdk);
    // The longest gap is the longest wait after a recovery at any time.
    const gapMs = Math.max(...triesAtMs.map((atMs, index) => atMs - (triesAtMs[index - 1] ?? 0)));
    t.diagnostic(
      `${sdk}: ${triesAtMs.length} tries, at most ${gapMs} ms apart, and an alert after ${alertMs} ms`,
    );
    assert.ok(gapMs <= MAX_RESUME_MS, `two tries of ${sdk} were ${gapMs} ms apart`);
  }
}

/** A database has its own clock, so time passes by making its rows older. */
async function runStoredJobs<Tx>(
  t: TestContext,
  { store, age, close }: JobsUnderTest<Tx>,
  works: readonly Work[],
): Promise<RouteRun> {
  const { log, events, hasAlert } = recordEvents();
  let elapsedMs = 0;
  const realClock = systemClock();
  // The worker checks for stalled jobs on its monotonic clock.
  const clock = { ...realClock, monotonic: () => realClock.monotonic() + elapsedMs };
  const running = worker(
    store,
    {
      billing: {
        runTimeout: '10m',
        // A step must not end the lease of a job that has just become due.
        lease: '10m',
        handle: { charge: async ({ payload }) => toOutcome(await works[Number(payload)]!()) },
      },
    },
    { clock, log, poll: '50ms', concurrency: works.length, drainOnSigterm: false },
  );
  t.after(() => running.stop().then(close));
  await jobs(store).submit(works.map((_, payload) => ({ role: 'billing', kind: 'charge', payload })));
  // MongoDB counts each state separately. A job is due, then ready and then running, so this order misses none.
  const isIdle = async (): Promise<boolean> =>
    (await store.vitals(MINUTE_MS)).backlog === 0 &&
    (await store.look()).ready === 0 &&
    (await store.look()).running === 0;
  return {
    elapsedMs: () => elapsedMs,
    async advance(milliseconds) {
      elapsedMs += milliseconds;
      await age(milliseconds);
      await until(isIdle, 'no job is due or running', 10);
    },
    hasEnded: () => events.has('job_dead'),
    hasAlert,
  };
}

async function openPostgres(): Promise<JobsUnderTest<unknown>> {
  const server = await startPostgres(postgresBinaries()[0]!);
  return (await openJobs(server.config, undefined, () => server.close())) as JobsUnderTest<unknown>;
}

async function openMongodb(): Promise<JobsUnderTest<unknown>> {
  const server = await startMongodb();
  const opened = await openMongodbJobs(server.url);
  return { ...opened, close: () => opened.close().then(server.close) } as JobsUnderTest<unknown>;
}

// Stripe repeats a call after a reset even without retries, and waits half a real second first.
void describe('an 11-hour outage on virtual time', { concurrency: true }, () => {
  const routes = Object.entries({ ...ROUTES, 'a message of the proxy': runProxy });
  for (const [index, [name, startRoute]] of routes.entries()) {
    for (const sdk of SDKS) {
      void test(`${name} outlasts an outage of ${sdk}, and opens an alert`, (t) =>
        assertOutlastsOutage(t, {
          sdks: [sdk],
          offset: index,
          stepMs: VIRTUAL_STEP_MS,
          start: ([work]) => startRoute(work!),
        }));
    }
  }
});

void describe('an 11-hour outage with a real job store', { concurrency: true }, () => {
  for (const [offset, name, open, options] of [
    [0, 'Postgres', openPostgres, needsPostgres],
    [2, 'MongoDB', openMongodb, { skip: !hasMongod() && NO_MONGOD }],
  ] as const) {
    void test(`jobs in ${name} outlast an outage of each SDK, and open an alert`, options, (t) =>
      assertOutlastsOutage(t, {
        sdks: SDKS,
        offset,
        stepMs: STORE_STEP_MS,
        start: async (works) => runStoredJobs(t, await open(), works),
      }),
    );
  }
});
