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
import { releasesOf } from './recordings.ts';

const installed = postgresBinaries();

for (const release of releasesOf('firestore')) {
  test(`the current code resumes unfinished work stored as format ${release.format} in Firestore`, (t) =>
    guardRecordings(t, release, firestoreBackend()));
}

for (const release of releasesOf('redis')) {
  test(
    `the current code resumes unfinished work stored as format ${release.format} in Redis`,
    { skip: !hasRedisServer() && 'no redis-server on the PATH' },
    (t) => guardRecordings(t, release, redisBackend()),
  );
}

for (const release of releasesOf('mongodb')) {
  test(
    `the current code resumes unfinished work stored as format ${release.format} in MongoDB`,
    { skip: !hasMongod() && NO_MONGOD },
    (t) => withMongodb((client) => guardRecordings(t, release, mongodbBackend(release, client))),
  );
}

// Each test has its own server, and mostly waits for the relay's timers.
suite('Postgres', { ...needsPostgres, concurrency: 2 }, () => {
  for (const release of releasesOf('postgres')) {
    for (const binaries of installed) {
      test(`the current code resumes unfinished work stored as format ${release.format} in Postgres ${binaries.name}`, async (t) => {
        const server = await startPostgres(binaries);
        t.after(() => server.close());
        await guardRecordings(t, release, await postgresBackend(release, binaries, server));
      });
    }
  }
});
