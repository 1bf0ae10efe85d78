/** The current code continues the work that release ac5f078a left in each store, without any command. */
import { test } from 'node:test';
import { hasRedisServer } from '../../../dedup/redis-server.ts';
import { hasMongod, NO_MONGOD } from '../../../servers/mongodb-server.ts';
import { postgresBinaries, startPostgres } from '../../../servers/postgres-server.ts';
import { firestoreBackend } from './backends/firestore.ts';
import { mongodbBackend, withMongodb } from './backends/mongodb.ts';
import { postgresBackend } from './backends/postgres.ts';
import { redisBackend } from './backends/redis.ts';
import { guardRecordings } from './guard.ts';

test('format 2 in Firestore', (t) => guardRecordings(t, firestoreBackend()));

test('format 2 in Redis', { skip: !hasRedisServer() && 'no redis-server on the PATH' }, (t) =>
  guardRecordings(t, redisBackend()),
);

test('format 2 in MongoDB', { skip: !hasMongod() && NO_MONGOD }, (t) =>
  withMongodb((client) => guardRecordings(t, mongodbBackend(client))),
);

const installed = postgresBinaries();
if (installed.length === 0) test('format 2 in Postgres', { skip: 'no postgres on this machine' }, () => {});

for (const binaries of installed) {
  test(`format 2 in Postgres ${binaries.name}`, async (t) => {
    const server = await startPostgres(binaries);
    t.after(() => server.close());
    await guardRecordings(t, await postgresBackend(binaries, server));
  });
}
