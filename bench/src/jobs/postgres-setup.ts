/** Sets up the job benchmarks: a dedicated Postgres server that commits to disk as in production, and its tables. */
import { readFileSync } from 'node:fs';
import pg from 'pg';
import { migrate, postgresJobs } from 'pubsub-guarantees/jobs/postgres';
import { postgresBinaries, startPostgres } from 'pubsub-guarantees-emulator';

export type Print = (line: string) => void;
export type Store = ReturnType<typeof postgresJobs>;

export type Ground = Readonly<{
  version: string;
  /** Returns the total CPU time of all server processes, or undefined if it is unavailable. */
  cpuMs(): number | undefined;
  /** Returns the server's running totals of write transactions and WAL bytes. */
  written(): Promise<Readonly<{ commits: number; walBytes: number }>>;
  pool: pg.Pool;
  /** Opens another pool of at most `max` connections, which `close` ends. */
  openPool(max: number): pg.Pool;
  config: pg.PoolConfig;
  /** Creates the job tables in `schema` and returns their store. */
  store(schema: string): Promise<Store>;
  close(): Promise<void>;
}>;

/** The connection pool size, which is the same for the library and the baselines. */
const CONNECTIONS = 20;

/** Prints a notice and returns undefined if Postgres is not installed. */
export async function openGround(
  print: Print,
  settings: Readonly<Record<string, string>> = {},
): Promise<Ground | undefined> {
  const [binaries] = postgresBinaries();
  if (binaries === undefined) {
    print('skipped: no postgres on this machine');
    return undefined;
  }
  const server = await startPostgres(binaries, {
    fsync: 'on',
    shared_buffers: '256MB',
    max_wal_size: '4GB',
    ...settings,
  });
  let isClosing = false;
  const tell = (error: Error): void => {
    if (!isClosing) print(`a connection broke: ${error.message}`);
  };
  const pools: pg.Pool[] = [];
  const openPool = (max: number): pg.Pool => {
    const opened = new pg.Pool({ ...server.config, max });
    pools.push(opened);
    return opened.on('error', tell).on('connect', (client) => client.on('error', tell));
  };
  const pool = openPool(CONNECTIONS);
  return {
    version: binaries.name,
    cpuMs: () => serverCpuMs(server.pid),
    async written() {
      const text = `select pg_snapshot_xmax(pg_current_snapshot())::text as commits,
        (pg_current_wal_insert_lsn() - '0/0'::pg_lsn)::text as wal`;
      const { rows } = await pool.query<{ commits: string; wal: string }>(text);
      return { commits: Number(rows[0]?.commits), walBytes: Number(rows[0]?.wal) };
    },
    pool,
    openPool,
    config: server.config,
    async store(schema) {
      await migrate(pool, { schema });
      const listen = () => new pg.Client(server.config);
      return postgresJobs(pool, { schema, rescueAfterStart: '0s', listen });
    },
    async close() {
      isClosing = true;
      await Promise.all(pools.map((each) => each.end()));
      await server.close();
    },
  };
}

/**
 * Returns the CPU time of the Postgres server and its child processes. It works only on Linux, where fields 14 to 17 of
 * `/proc/PID/stat` hold CPU time in 10 ms ticks: https://man7.org/linux/man-pages/man5/proc_pid_stat.5.html
 */
function serverCpuMs(pid: number): number | undefined {
  const ticks = (id: number | string, fields: readonly number[]): number => {
    const [, behindName = ''] = readFileSync(`/proc/${id}/stat`, 'utf8').split(') ');
    return fields.reduce((sum, field) => sum + Number(behindName.split(' ')[field - 3]), 0);
  };
  try {
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean);
    const running = children.map((child) => ticks(child, [14, 15]));
    return running.reduce((sum, one) => sum + one, ticks(pid, [14, 15, 16, 17])) * 10;
  } catch {
    return undefined;
  }
}

/** Inserts ready jobs with one role directly in SQL, bypassing the library. */
export async function fill(
  pool: pg.Pool,
  schema: string,
  jobs: Readonly<{ role: string; count: number }>,
): Promise<void> {
  const { role, count } = jobs;
  await pool.query(
    `insert into "${schema}".job (role, kind, payload, state, priority, run_at)
     select $1, 'k', jsonb_build_object('n', n), 0, 5, clock_timestamp() from generate_series(1, $2::integer) n`,
    [role, count],
  );
}

/** Truncates the job tables, which also removes dead rows. */
export async function empty(pool: pg.Pool, schema: string): Promise<void> {
  await pool.query(
    `truncate "${schema}".job, "${schema}".job_log, "${schema}".job_key, "${schema}".job_dead`,
  );
  await pool.query(`analyze "${schema}".job`);
}

/** Returns the duration of `work` in milliseconds. */
export async function timed(work: () => Promise<unknown>): Promise<number> {
  const begun = performance.now();
  await work();
  return performance.now() - begun;
}

export const perSecond = (count: number, milliseconds: number): number =>
  Math.round((count / milliseconds) * 1_000);
export const rounded = (value: number): number => Number(value.toFixed(2));
