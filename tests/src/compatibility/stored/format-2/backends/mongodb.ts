/**
 * Records and loads the MongoDB job store for the compatibility tests. `schema.json` has the indexes and documents that
 * the release's migration creates.
 */
import {
  BSON,
  type ClientSession,
  type Db,
  type Document,
  type IndexDescription,
  MongoClient,
} from 'mongodb';
import { silent, systemClock } from 'pubsub-guarantees';
import type { JobStore } from 'pubsub-guarantees/jobs';
import { migrateMongodbJobs, mongodbJobs } from 'pubsub-guarantees/jobs/mongodb';
import { startMongodb } from '../../../../support/mongodb-server.ts';
import { type Release, readRecording, recordScenarios, writeRecording } from '../recordings.ts';
import type { Backend } from '../scenario.ts';
import { failedJobsScenario } from '../scenarios/failed-jobs.ts';
import { jobsScenario } from '../scenarios/jobs.ts';
import { shiftTimes } from './shift-times.ts';

type Collections = Record<string, { indexes: IndexDescription[]; documents: Document[] }>;

async function dumpCollections(db: Db): Promise<string> {
  const collections: Record<string, unknown> = {};
  for (const name of (await db.collections()).map(({ collectionName }) => collectionName).toSorted()) {
    const collection = db.collection(name);
    const indexes = (await collection.indexes()).filter((index) => index.name !== '_id_');
    collections[name] = { indexes, documents: await collection.find().toArray() };
  }
  return BSON.EJSON.stringify(collections);
}

async function loadCollections(db: Db, text: string): Promise<void> {
  for (const [name, { indexes, documents }] of Object.entries(BSON.EJSON.parse(text) as Collections)) {
    const collection = await db.createCollection(name);
    if (indexes.length > 0) await collection.createIndexes(indexes);
    if (documents.length > 0) await collection.insertMany(documents);
  }
}

export function mongodbBackend(
  release: Release,
  client: MongoClient,
): Backend<{ jobs: JobStore<ClientSession> }> {
  let databases = 0;
  return {
    name: 'mongodb',
    extension: 'json',
    scenarios: [jobsScenario<ClientSession>(), failedJobsScenario<ClientSession>()],
    async open(dump) {
      const db = client.db(`scenario_${(databases += 1)}`);
      await loadCollections(
        db,
        dump === undefined ? readRecording(release, 'mongodb/schema.json') : shiftTimes(dump),
      );
      return {
        clock: systemClock(),
        stores: { jobs: mongodbJobs(db, { callTimeout: '60s', rescueAfterStart: '0s', log: silent }) },
        dump: () => dumpCollections(db),
        async records() {
          // Omits the `jobs_sample` collection, because workers write to it at random times.
          const { jobs_sample: _samples, ...collections } = JSON.parse(
            await dumpCollections(db),
          ) as Collections;
          return collections;
        },
        migrate: () => migrateMongodbJobs(db),
        close: async () => {},
      };
    },
  };
}

export async function withMongodb(work: (client: MongoClient) => Promise<void>): Promise<void> {
  const server = await startMongodb();
  const client = new MongoClient(server.url);
  try {
    await work(client);
  } finally {
    await client.close();
    await server.close();
  }
}

export function recordMongodb(release: Release): Promise<void> {
  return withMongodb(async (client) => {
    await migrateMongodbJobs(client.db());
    writeRecording(release, 'mongodb/schema.json', await dumpCollections(client.db()));
    await recordScenarios(release, mongodbBackend(release, client));
  });
}
