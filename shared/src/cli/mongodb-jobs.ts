/** Opens the MongoDB job store for a command. The first call loads the driver. */
import type { Db } from 'mongodb';
import { ConfigError } from '../core/errors.ts';
import { migrateMongodbJobs } from '../jobs/mongodb/index.ts';
import { connect, openJobsForOperator } from '../jobs/mongodb/operator-access.ts';
import type { DatabaseLocation } from './database-options.ts';
import type { JobsPorts } from './run-jobs.ts';

export async function openJobs({
  url = '',
  schema: collection,
}: DatabaseLocation): Promise<JobsPorts & Readonly<{ close(): Promise<void> }>> {
  const db = await openMongodb(url);
  return { ...openJobsForOperator(db, collection), migrate: () => migrateMongodbJobs(db, { collection }) };
}

/** Rejects with ConfigError. */
export async function openMongodb(url: string): Promise<Db> {
  const { MongoClient } = await import('mongodb').catch((cause: unknown) => {
    const text = 'MongoDB commands need the package mongodb. Run "npm install mongodb".';
    throw new ConfigError('CLIENT_MISSING', text, { cause });
  });
  return connect(MongoClient, '--url', url);
}
