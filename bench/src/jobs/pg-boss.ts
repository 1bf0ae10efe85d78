/**
 * Compares the job queue's throughput with pg-boss on trivial jobs. Both have 200 jobs in flight and the same number of
 * connections. Each of the library's workers uses one connection, as does each pg-boss fetch loop. The pools have no
 * spare connections, so neither library can use more.
 */
import { PgBoss } from 'pg-boss';
import { postgresJobs } from 'pubsub-guarantees/jobs/postgres';
import { type Ground, type Print, rounded } from './postgres-setup.ts';
import { compared, drain, ours, SCHEMA, type Side, type Spent } from './throughput.ts';

const JOBS_IN_HAND = 200;

export async function comparePgBoss(ground: Ground, print: Print, jobs: number): Promise<readonly object[]> {
  await ground.store(SCHEMA);
  const results: object[] = [];
  for (const connections of [1, 2]) {
    const stores = Array.from({ length: connections }, () =>
      postgresJobs(ground.openPool(1), { schema: SCHEMA, rescueAfterStart: '0s' }),
    );
    const [workers, loops] = [ours(ground, stores, JOBS_IN_HAND / connections), pgBoss(ground, connections)];
    const pace = await compared(workers, loops, jobs, print);
    const [ourCpu, theirCpu] = [cpuMicros(pace.sides[workers.name]), cpuMicros(pace.sides[loops.name])];
    const cpuRatio = rounded(ourCpu / theirCpu);
    print(`       rate ÷ pg-boss, connections on each side: ${connections}: ${pace.ratio}`);
    print(`       CPU time per job, process plus server: ${ourCpu} µs ÷ ${theirCpu} µs = ${cpuRatio}`);
    results.push({ connections, ...pace, cpuRatio });
  }
  return results;
}

/** Returns the client's plus the server's CPU time per job, or NaN if the server's is unknown. */
const cpuMicros = (spent: Spent | undefined): number =>
  (spent?.clientMicros ?? NaN) + (spent?.serverMicros ?? NaN);

function pgBoss(ground: Ground, connections: number): Side {
  const batchSize = JOBS_IN_HAND / connections;
  const pool = ground.openPool(connections);
  const db = { executeSql: (text: string, values?: unknown[]) => pool.query(text, values) };
  return {
    name: `pg-boss, ${connections} × ${batchSize} at once`,
    async work(count) {
      const boss = await new PgBoss({ db, supervise: false, schedule: false }).start();
      await boss.createQueue('r');
      await ground.pool.query('truncate pgboss.job');
      await boss.insert(
        'r',
        Array.from({ length: count }, (_, n) => ({ data: { n } })),
      );
      await ground.pool.query('vacuum analyze pgboss.job');
      const spent = await drain(ground, count, connections, async () => {
        const ids = (await boss.fetch('r', { batchSize })).map(({ id }) => id);
        if (ids.length > 0) await boss.complete('r', ids);
        return ids.length;
      });
      await boss.stop({ graceful: false });
      return spent;
    },
  };
}
