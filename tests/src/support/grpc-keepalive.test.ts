import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startFirestore, until } from 'pubsub-guarantees-emulator';
import { request } from '#shared/contracts/dedup/store.ts';
import { firestoreClaims } from '#shared/dedup/firestore/index.ts';
import { GRPC_KEEPALIVE } from '#shared/google/grpc-keepalive.ts';
import { clientOf } from './firestore-servers.ts';
import { startProxy } from './proxy.ts';

test('a Firestore client with the gRPC keepalive settings replaces an unresponsive connection', async (t) => {
  const server = await startFirestore({});
  const proxy = await startProxy(Number(server.address.split(':')[1]));
  t.after(proxy.close);
  const shortened = Object.fromEntries(Object.keys(GRPC_KEEPALIVE).map((name) => [name, 500]));
  const firestore = clientOf(`127.0.0.1:${proxy.port}`, shortened);
  const claims = firestoreClaims(firestore, { callTimeout: '60s' });
  const canClaim = (): Promise<boolean> => claims.claim(request()).then(Boolean, () => false);
  // This hook runs after the proxy has closed its sockets. Otherwise closing the server would wait for those sockets.
  t.after(async () => {
    await firestore.terminate();
    await server.close();
  });
  await until(canClaim, 'the first claim succeeds');
  const opened = proxy.connections();
  proxy.silence();
  await until(canClaim, 'a claim succeeds again');
  assert.ok(proxy.connections() > opened);
});
