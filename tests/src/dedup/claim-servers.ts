/** Starts the server of each claim store, for tests with worker processes. */
import assert from 'node:assert/strict';
import { startFirestore, systemClock } from 'pubsub-guarantees-emulator';
import { needsPostgres, postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { needsRedis, startRedis } from '../support/redis-server.ts';
import { claimsDatabase } from './postgres-claims.ts';
import type { StoreAddress } from './worker-store.ts';

export type Server = Readonly<{ port: number; at(port: number): StoreAddress; close(): Promise<void> }>;
type Store = Readonly<{ name: string; skip: string | false; start(): Promise<Server> }>;

export const CLAIM_SERVERS: readonly Store[] = [
  {
    name: 'Firestore',
    skip: false,
    async start() {
      const server = await startFirestore({ clock: systemClock() });
      return {
        port: Number(server.address.split(':')[1]),
        at: (port) => ({ kind: 'firestore', address: `127.0.0.1:${port}` }),
        close: () => server.close(),
      };
    },
  },
  {
    name: 'Redis',
    ...needsRedis,
    async start() {
      const server = await startRedis();
      return { port: server.port, at: (port) => ({ kind: 'redis', port }), close: () => server.close() };
    },
  },
  {
    name: 'Postgres',
    ...needsPostgres,
    async start() {
      const [binaries] = postgresBinaries();
      assert.ok(binaries !== undefined);
      const server = await startPostgres(binaries);
      const { close } = await claimsDatabase(server.config, () => server.close());
      const at = (port: number): StoreAddress => ({ kind: 'postgres', config: { ...server.config, port } });
      return { port: server.port, at, close };
    },
  },
];
