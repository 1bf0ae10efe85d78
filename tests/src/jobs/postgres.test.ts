import { suite } from 'node:test';
import { needsPgbouncer, pgbouncerProgram, startPgbouncer } from '../support/pgbouncer.ts';
import { needsPostgres, postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { jobsContract } from '#shared/contracts/jobs/store.ts';
import { openJobs } from './postgres-jobs.ts';

const binaries = postgresBinaries();

suite('the job store contract holds in Postgres', needsPostgres, () => {
  for (const binary of binaries) {
    jobsContract(`Postgres ${binary.name}`, async () => {
      const server = await startPostgres(binary);
      return openJobs(server.config, server.config, () => server.close());
    });
  }
});

const [first] = binaries;
const program = pgbouncerProgram();
suite('T29: the job store contract holds through PgBouncer', needsPgbouncer, () => {
  jobsContract(`Postgres ${first!.name} behind PgBouncer in transaction mode`, async () => {
    const server = await startPostgres(first!);
    const pooler = await startPgbouncer(program!, server, 2);
    return openJobs(pooler.config, undefined, async () => {
      await pooler.close();
      await server.close();
    });
  });
});
