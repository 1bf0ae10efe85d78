/** Jobs in MongoDB. The driver is an optional peer, so the first action that needs it loads this file. */
import { MongoClient } from 'mongodb';
import { connect, openJobsForOperator } from '../jobs/mongodb/operator-access.ts';

export const open = (url: string, collection: string) =>
  openJobsForOperator(connect(MongoClient, 'DATABASE_URL', url), collection);
