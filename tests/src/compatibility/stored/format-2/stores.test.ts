/** Checks that the current code resumes the work that each release left in each store, without an upgrade command. */
import { suite, test } from 'node:test';
import { hasRedisServer } from '../../../support/redis-server.ts';
import { hasMongod, NO_MONGOD } from '../../../support/mongodb-server.ts';
import { needsPostgres, postgresBinaries, startPostgres } from '../../../support/postgres-server.ts';
import { firestoreBackend } from './backends/firestore.ts';
import { mongodbBackend, withMongodb } from './backends/mongodb.ts';
import { postgresBackend } from './backends/postgres.ts';
import { redisBackend } from './backends/redis.ts';
import { guardRecordings } from './guard.ts';
import { RELEASES } from './recordings.ts';

const installed = postgresBinaries();

for (const release of RELEASES) {
  const format = `format ${release.format}`;

  test(`the current code resumes unfinished work stored as ${format} in Firestore`, (t) =>
    guardRecordings(t, release, firestoreBackend()));

  test(
    `the current code resumes unfinished work stored as ${format} in Redis`,
    { skip: !hasRedisServer() && 'no redis-server on the PATH' },
    (t) => guardRecordings(t, release, redisBackend()),
  );

  test(
    `the current code resumes unfinished work stored as ${format} in MongoDB`,
    { skip: !hasMongod() && NO_MONGOD },
    (t) => withMongodb((client) => guardRecordings(t, release, mongodbBackend(release, client))),
  );

  suite(`${format} in Postgres`, needsPostgres, () => {
    for (const binaries of installed) {
      test(`the current code resumes unfinished work stored as ${format} in Postgres ${binaries.name}`, async (t) => {
        const server = await startPostgres(binaries);
        t.after(() => server.close());
        await guardRecordings(t, release, await postgresBackend(release, binaries, server));
      });
    }
  });
}
