/** The low-level stores that `run.ts` checks. */
import { PubSub } from '@google-cloud/pubsub';
import { jobs } from 'pubsub-guarantees/jobs';
import { postgresJobs } from 'pubsub-guarantees/jobs/postgres';
import { outbox, relay } from 'pubsub-guarantees/outbox';
import { postgresOutbox } from 'pubsub-guarantees/outbox/postgres';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { pool } from './pool.ts';

const projectId = process.env.GOOGLE_CLOUD_PROJECT!;

export const pubsub = new PubSub({ projectId });
export const publisher = pubsubPublisher(pubsub);
export const rows = postgresOutbox(pool, { projectId });
export const box = outbox(rows, { relay: relay(rows, publisher) });
export const queue = jobs(postgresJobs(pool));
