/** Opens a MongoDB job store for the contract suite, in its own database. `close` drops the database. */
import { randomUUID } from 'node:crypto';
import { type ClientSession, type Db, MongoClient } from 'mongodb';
import { PermanentError } from '#shared/core/errors.ts';
import type { JobsUnderTest } from '#shared/contracts/jobs/kit.ts';
import { migrateMongodbJobs, mongodbJobs, type MongodbJobsOptions } from '#shared/jobs/mongodb/index.ts';
import { collectionsOf } from '#shared/jobs/mongodb/documents.ts';
import { silent } from '#shared/core/log.ts';
import { LIMITS } from '#shared/core/message.ts';

export type OpenMongodbJobs = JobsUnderTest<ClientSession> &
  Readonly<{ db: Db; options: MongodbJobsOptions }>;

const AGED = {
  jobs: ['runAtMs', 'claimedMs', 'leaseUntilMs', 'createdMs', 'finishedMs', 'keyUntilMs', 'failingSinceMs'],
  jobs_lease: ['untilMs'],
  jobs_recurrence: ['madeMs'],
  jobs_start: ['atMs'],
} as const;

export async function openMongodbJobs(url: string): Promise<OpenMongodbJobs> {
  const client = new MongoClient(url);
  const db = client.db(`jobs-test-${randomUUID().slice(0, 8)}`);
  await migrateMongodbJobs(db);
  const written = await db.createCollection<{ name?: string; message?: string }>('written');
  const options: MongodbJobsOptions = {
    rescueAfterStart: '0s',
    // The timeout is long to allow for a busy machine. The contract does not test it.
    callTimeout: '1m',
    log: silent,
    outbox: {
      async add(session, _held, messages) {
        for (const { data } of messages) {
          if (data.length > LIMITS.messageBytes) throw new PermanentError('LIMIT_EXCEEDED', 'too large');
          await written.insertOne({ message: Buffer.from(data).toString() }, { session });
        }
      },
    },
  };
  return {
    db,
    options,
    store: mongodbJobs(db, options),
    another: () => mongodbJobs(db, options),
    transact: (work) => client.withSession((session) => session.withTransaction(work)),
    async age(milliseconds) {
      const older = (field: string) => [
        field,
        { $ifNull: [{ $subtract: [`$${field}`, milliseconds] }, '$$REMOVE'] },
      ];
      for (const [name, fields] of Object.entries(AGED))
        await db.collection(name).updateMany({}, [{ $set: Object.fromEntries(fields.map(older)) }]);
    },
    put: async (session, name) => void (await written.insertOne({ name }, { session })),
    isThere: async (name) => (await written.countDocuments({ name })) > 0,
    published: async () => (await written.find().toArray()).flatMap(({ message }) => message ?? []),
    logged: async (id) =>
      (await collectionsOf(db, 'jobs').jobs.findOne({ _id: Number(id) }))?.ends.length ?? 0,
    async close() {
      await db.dropDatabase();
      await client.close();
    },
  };
}
