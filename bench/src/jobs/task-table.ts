/** A typical hand-written task table, with a status column and a statement that claims one row. */
import type pg from 'pg';

/** `$1` is the list of the worker's roles. */
export const CLAIM_TASK = `update task set status = 'running', taken_at = now() where id = (
  select id from task where status = 'ready' and scheduled_at <= now() and role = any ($1)
  order by priority desc, scheduled_at for update skip locked limit 1) returning *`;

/** The first index covers the filter and sort columns. The second also includes the role. */
export const TASK_INDEXES = {
  order: '(priority desc, scheduled_at)',
  orderAndRole: '(priority desc, scheduled_at, role)',
} as const;

/** Recreates the table with the given number of ready tasks for each role. */
export async function makeTasks(pool: pg.Pool, counts: Readonly<Record<string, number>>): Promise<void> {
  await pool.query(
    `drop table if exists task;
    create table task (id bigserial primary key, status text not null default 'ready', role text not null,
      priority integer not null default 5, scheduled_at timestamptz not null default clock_timestamp(), payload jsonb,
      taken_at timestamptz)`,
  );
  for (const [role, count] of Object.entries(counts)) {
    await pool.query(
      `insert into task (role, payload) select $1, jsonb_build_object('n', n) from generate_series(1, $2::integer) n`,
      [role, count],
    );
  }
}

export async function indexTasks(pool: pg.Pool, name: keyof typeof TASK_INDEXES): Promise<void> {
  await pool.query(`drop index if exists task_ready`);
  await pool.query(`create index task_ready on task ${TASK_INDEXES[name]} where status = 'ready'`);
  await pool.query('vacuum analyze task');
}
