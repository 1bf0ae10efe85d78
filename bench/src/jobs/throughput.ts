/**
 * Compares the job queue's throughput on trivial jobs with a hand-written task table and with graphile-worker, on the
 * same server. graphile-worker runs in two configurations: its defaults at concurrency 10, and with a local queue. In
 * each round, both implementations drain a pre-filled queue of the same size.
 */
import { Logger, run, runMigrations, type RunnerOptions } from 'graphile-worker';
import { ack } from 'pubsub-guarantees';
import { worker } from 'pubsub-guarantees/jobs';
import { median } from '../median.ts';
import { empty, fill, type Ground, perSecond, type Print, rounded, type Store } from './postgres-setup.ts';
import { CLAIM_TASK, indexTasks, makeTasks } from './task-table.ts';

export type Spent = Readonly<{
  perSecond: number;
  /** CPU time per job in this process and in the server. Other load on the machine barely affects it. */
  clientMicros: number;
  serverMicros: number | undefined;
  /** Write transactions and WAL bytes per job. */
  commits: number;
  walBytes: number;
}>;
export type Side = Readonly<{ name: string; work(jobs: number): Promise<Spent> }>;

const ROUNDS = 5;
export const SCHEMA = 'speed';
const quiet = new Logger(() => () => {});

/**
 * The result of comparing two implementations. `sides` holds the medians of each, and `ratio` is the median of the
 * per-round throughput ratios.
 */
export type Pace = Readonly<{
  sides: Readonly<Record<string, Spent>>;
  ratio: number;
  rounds: readonly number[];
}>;

export async function throughput(
  ground: Ground,
  print: Print,
  jobs: number,
): Promise<Readonly<Record<'byDefault' | 'overByHand' | 'inHand' | 'inHandOverBatches', Pace>>> {
  await runMigrations({ pgPool: ground.pool, logger: quiet });
  const [ten, twoHundred] = [
    ours(ground, [await ground.store(SCHEMA)], 10),
    ours(ground, [await ground.store(SCHEMA)], 200),
  ];
  const theirTen = theirs(ground, 'graphile-worker, 10 at once', { concurrency: 10 });
  const localQueue = { size: 200 };
  const queue = theirs(ground, 'graphile-worker, 100 at once, local queue of 200', {
    concurrency: 100,
    preset: { worker: { localQueue } },
  });
  const batches = theirs(ground, 'the same with completions in batches', {
    concurrency: 100,
    preset: { worker: { localQueue, completeJobBatchDelay: 0 } },
  });
  return {
    byDefault: await compared(ten, theirTen, jobs, print),
    overByHand: await compared(ten, byHand(ground), jobs, print),
    inHand: await compared(twoHundred, queue, jobs, print),
    inHandOverBatches: await compared(twoHundred, batches, jobs, print),
  };
}

/** Measures two implementations alternately. The first round is a warm-up and is not counted. */
export async function compared(one: Side, other: Side, jobs: number, print: Print): Promise<Pace> {
  const rounds: Readonly<{ mine: Spent; its: Spent; ratio: number }>[] = [];
  for (let round = 0; round <= ROUNDS; round += 1) {
    const count = round === 0 ? Math.ceil(jobs / 10) : jobs;
    const [mine, its] = [await one.work(count), await other.work(count)];
    const ratio = rounded(mine.perSecond / its.perSecond);
    if (round > 0) rounds.push({ mine, its, ratio });
  }
  const mine = medianOf(rounds.map((round) => round.mine));
  const its = medianOf(rounds.map((round) => round.its));
  const ratios = rounds.map(({ ratio }) => ratio);
  print(`  ${one.name}: ${shown(mine)}`);
  print(`  ${other.name}: ${shown(its)}`);
  print(`  ratios of the rounds: ${ratios.join(', ')}`);
  return { sides: { [one.name]: mine, [other.name]: its }, ratio: median(ratios), rounds: ratios };
}

function medianOf(all: readonly Spent[]): Spent {
  const of = (figure: 'perSecond' | 'clientMicros' | 'commits' | 'walBytes'): number =>
    median(all.map((one) => one[figure]));
  const server = all.flatMap(({ serverMicros }) => serverMicros ?? []);
  return {
    perSecond: of('perSecond'),
    clientMicros: of('clientMicros'),
    serverMicros: server.length === 0 ? undefined : median(server),
    commits: of('commits'),
    walBytes: of('walBytes'),
  };
}

const shown = ({ perSecond, clientMicros, serverMicros, commits, walBytes }: Spent): string => {
  const cpu = `${clientMicros} + ${serverMicros ?? 'unknown'} µs of CPU time of the process and of the server`;
  return `${perSecond} a second; each ${cpu}, ${commits} commits, ${walBytes} bytes of the server's log`;
};

/** Starts measuring, and returns a function that reports the usage since the start. */
async function stopwatch({ cpuMs, written }: Ground, count: number): Promise<() => Promise<Spent>> {
  const before = await written();
  const [begun, own, server] = [performance.now(), process.cpuUsage(), cpuMs()];
  return async () => {
    const milliseconds = performance.now() - begun;
    const { user, system } = process.cpuUsage(own);
    const after = cpuMs();
    const isKnown = server !== undefined && after !== undefined;
    const { commits, walBytes } = await written();
    return {
      perSecond: perSecond(count, milliseconds),
      clientMicros: Math.round((user + system) / count),
      serverMicros: isKnown ? Math.round(((after - server) * 1_000) / count) : undefined,
      commits: rounded((commits - before.commits) / count),
      walBytes: Math.round((walBytes - before.walBytes) / count),
    };
  };
}

/** Runs one worker for each store, with `concurrency` handlers each. */
export function ours(ground: Ground, stores: readonly Store[], concurrency: number): Side {
  const { pool } = ground;
  return {
    name: `jobs, ${stores.length} × ${concurrency} at once`,
    async work(count) {
      await empty(pool, SCHEMA);
      await fill(pool, SCHEMA, { role: 'r', count });
      await pool.query(`vacuum analyze "${SCHEMA}".job`);
      const done = counting(count);
      const spent = await stopwatch(ground, count);
      const k = async () => {
        done.one();
        return ack();
      };
      const workers = stores.map((store) =>
        worker(store, { r: { runTimeout: '1m', handle: { k } } }, { concurrency, drainOnSigterm: false }),
      );
      await done.all;
      const found = await spent();
      await Promise.all(workers.map((running) => running.stop()));
      return found;
    },
  };
}

function theirs(ground: Ground, name: string, options: RunnerOptions): Side {
  const { pool } = ground;
  return {
    name,
    async work(count) {
      await pool.query('truncate graphile_worker._private_jobs');
      await pool.query(
        `select count(*) from graphile_worker.add_jobs(array(
           select json_populate_record(null::graphile_worker.job_spec,
             json_build_object('identifier', 'k', 'payload', json_build_object('n', n)))
           from generate_series(1, $1::integer) n))`,
        [count],
      );
      await pool.query('vacuum analyze graphile_worker._private_jobs');
      const done = counting(count);
      const spent = await stopwatch(ground, count);
      const runner = await run({
        ...options,
        pgPool: pool,
        logger: quiet,
        noHandleSignals: true,
        taskList: { k: async () => done.one() },
      });
      await done.all;
      const found = await spent();
      await runner.stop();
      return found;
    },
  };
}

const byHand = (ground: Ground): Side => ({
  name: 'by hand, 10 at once, each claims one',
  async work(count) {
    const { pool } = ground;
    await makeTasks(pool, { r: count });
    await indexTasks(pool, 'order');
    return drain(ground, count, 10, async () => {
      const { rows } = await pool.query<{ id: string }>(CLAIM_TASK, [['r']]);
      for (const { id } of rows) await pool.query(`update task set status = 'done' where id = $1`, [id]);
      return rows.length;
    });
  },
});

/**
 * Runs `lanes` concurrent loops that call `step` repeatedly. `step` returns the number of jobs that it completed, and a
 * loop ends when that number is 0.
 */
export async function drain(
  ground: Ground,
  count: number,
  lanes: number,
  step: () => Promise<number>,
): Promise<Spent> {
  const spent = await stopwatch(ground, count);
  let left = count;
  const lane = async (): Promise<void> => {
    for (let done = await step(); done > 0; done = await step()) left -= done;
  };
  await Promise.all(Array.from({ length: lanes }, lane));
  if (left !== 0) throw new Error(`${left} jobs were not worked`);
  return spent();
}

function counting(count: number): Readonly<{ one(): void; all: Promise<void> }> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let left = count;
  return {
    all: promise,
    one() {
      left -= 1;
      if (left === 0) resolve();
    },
  };
}
