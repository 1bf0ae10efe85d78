/** The benchmark's handler on the local stack. It stores claims in Firestore through Google's client. */
import { Firestore } from '@google-cloud/firestore';
import { compose } from 'pubsub-guarantees';
import { dedup } from 'pubsub-guarantees/dedup';
import { firestoreClaims } from 'pubsub-guarantees/dedup/firestore';
import type { StackService } from 'pubsub-guarantees/testing/stack';
import { type Shop, sell } from './shop.ts';

const firestore = new Firestore({ projectId: 'demo-project' });

export const service: StackService<Shop> = (shop, { clock }) => ({
  handler: compose(sell(shop), [dedup(firestoreClaims(firestore, { clock }), { clock })]),
});
