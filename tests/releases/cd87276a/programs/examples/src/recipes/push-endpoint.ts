import type { Firestore } from '@google-cloud/firestore';
import { guarded, type Handler, type Publisher } from 'pubsub-guarantees';
import { dedup } from 'pubsub-guarantees/dedup';
import { firestoreClaims } from 'pubsub-guarantees/dedup/firestore';
import { httpEndpoint } from 'pubsub-guarantees/receive';

export type Endpoint = ReturnType<typeof httpEndpoint>;

export function pushEndpoint(handler: Handler, firestore: Firestore, publisher: Publisher): Endpoint {
  const deadLetters = { publisher, deadLetterTopic: 'dead-letters' };
  const once = guarded(handler, { ...deadLetters, once: dedup(firestoreClaims(firestore)) });
  return httpEndpoint(once, { ...deadLetters, consumer: 'billing', handlerTimeout: '60s' });
}
