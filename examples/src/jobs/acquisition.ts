/* oxlint-disable no-console -- an example shows what it does */
/**
 * Jobs example: acquires satellite scenes, computes an indicator for each and exports a sheet. An operator requests one
 * scene, a schedule requests three and a backfill requests twelve. The jobs run in that order of priority.
 *
 * It needs a Postgres database, in which it creates the schemas `jobs` and `acquisition`:
 *
 *   DATABASE_URL=postgresql://… npm exec -- node --conditions=source examples/src/jobs/acquisition.ts
 */
import pg from 'pg';
import { jobs, type NewJob, worker } from 'pubsub-guarantees/jobs';
import { inTransaction, migrate, postgresJobs } from 'pubsub-guarantees/jobs/postgres';
import { PRIORITY, roles, TABLES } from './roles.ts';

const url = process.env['DATABASE_URL'];
if (url === undefined) {
  process.stderr.write(
    'DATABASE_URL is not set. Set it to a URL like postgresql://user@host:5432/database\n',
  );
  process.exit(1);
}
const pool = new pg.Pool({ connectionString: url });
await migrate(pool);
await pool.query(TABLES);
const store = postgresJobs(pool, { listen: () => new pg.Client({ connectionString: url }) });
const queue = jobs(store);

/** The key identifies the provider and the scene, so two requests for the same scene create one job. */
const acquisition = (scene: number, asked: keyof typeof PRIORITY): NewJob => ({
  role: 'ingest',
  kind: 'scene',
  payload: { scene },
  key: `ingest:landsat:${scene}`,
  priority: PRIORITY[asked],
});

async function ask(asked: keyof typeof PRIORITY, scenes: readonly number[]): Promise<void> {
  // The jobs are enqueued in the caller's transaction, so they commit or roll back with the caller's other writes.
  const answers = await inTransaction(pool, (tx) =>
    queue.enqueue(
      tx,
      scenes.map((scene) => acquisition(scene, asked)),
    ),
  );
  console.log(`${asked}: ${answers.map(({ kind }) => kind).join(' ')}`);
}

// Enqueue the least urgent jobs first, to show that priority outranks enqueue time.
await ask(
  'backfill',
  Array.from({ length: 12 }, (_, index) => index + 1),
);
await ask('scheduled', [501, 502, 503]);
await ask('console', [900]);
await ask('console', [900]);

const running = worker(store, roles, { drainOnSigterm: false });
await queue.wake('ingest');
for (;;) {
  const { ready, waiting, running: now, dead } = await queue.counts();
  if (ready + waiting + now === 0) {
    console.log(`done, and ${dead} dead`);
    break;
  }
  await new Promise((resolve) => setTimeout(resolve, 50));
}
await running.stop();

const { rows } = await pool.query<{ scene: number; text: string }>(
  'select scene, text from acquisition.export order by place',
);
console.log(`exported in this order: ${rows.map(({ scene }) => scene).join(' ')}`);
console.log(rows[0]?.text);
const late = await pool.query<{ scene: number; runs: number }>(
  'select scene, runs from acquisition.scene where runs > 1',
);
for (const { scene, runs } of late.rows) console.log(`scene ${scene} was there at the run number ${runs}`);
await pool.end();
