/** Passes each client to the library. This file is only type-checked. */
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import Redis from 'ioredis';
import { MongoClient } from 'mongodb';
import { ack } from 'pubsub-guarantees';
import { guarantees } from 'pubsub-guarantees/app';
import { firestoreClaims } from 'pubsub-guarantees/dedup/firestore';
import { redisClaims } from 'pubsub-guarantees/dedup/redis';
import { mongodbJobs } from 'pubsub-guarantees/jobs/mongodb';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { receive } from 'pubsub-guarantees/receive/pubsub';

const pubsub = new PubSub();
const firestore = new Firestore();

guarantees({ pubsub, firestore });
pubsubPublisher(pubsub);
receive(pubsub.subscription('orders'), async () => ack(), { consumer: 'billing' });
firestoreClaims(firestore);
redisClaims(new Redis.default());
mongodbJobs(new MongoClient('mongodb://localhost').db());

// Each of these would compile if a missing export had turned the parameter's type into `any`.
// @ts-expect-error
redisClaims(firestore);
// @ts-expect-error
mongodbJobs(firestore);
// @ts-expect-error
firestoreClaims(pubsub);
// @ts-expect-error
pubsubPublisher(firestore);
