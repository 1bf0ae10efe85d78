/** Claims a key twice with firebase-admin's client, and prints both results. */
import { Firestore } from '@google-cloud/firestore';
import { initializeApp } from 'firebase-admin/app';
import { getFirestore } from 'firebase-admin/firestore';
import { firestoreClaims } from 'pubsub-guarantees/dedup/firestore';

const firestore = getFirestore(initializeApp({ projectId: 'demo-project' }));
const claims = firestoreClaims(firestore);
console.log(firestore instanceof Firestore ? 'one copy' : 'two copies');

const request = {
  key: 'order-17',
  fingerprint: 'f',
  messageId: '1',
  leaseMs: 60_000,
  retentionMs: 60_000,
  mayTakeOver: true,
};
for (const owner of ['first', 'second']) console.log((await claims.claim({ ...request, owner })).kind);
await firestore.terminate();
