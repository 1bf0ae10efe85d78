/**
 * The fixture of a Firestore case: a server, real clients, raw gRPC calls and a clock. On the embedded server, `pass`
 * advances the clock. On Google's emulator, each case uses its own project and `pass` waits in real time.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { Firestore, type Settings } from '@google-cloud/firestore';
import { startFirestore } from '../../../../../emulator/src/firestore/index.ts';
import { manualClock } from '../../../../../emulator/src/time/manual-clock.ts';
import type { World } from '../case.ts';
import { connect, type Calls } from './calls.ts';

/** The TTL policy's collection group and field, on servers that support TTL policies. */
export const EXPIRING = { collectionGroup: 'sessions', field: 'expiresAt' };

export type FirestoreWorld = World &
  Calls &
  Readonly<{
    /** A client of the default database. */
    db: Firestore;
    /** Creates another client with its own connection. */
    client(settings?: Settings): Firestore;
    /** Returns a client of a database that has only the automatic indexes. */
    unindexed(): Promise<Firestore>;
    project: string;
    /** The default database's resource name, in the form `projects/P/databases/(default)`. */
    database: string;
    /** Returns the full resource name of the document at `path` in the default database. */
    doc(path: string): string;
    /** Commits writes in the API's wire format. */
    commit(...writes: readonly object[]): Promise<Answered>;
    /** Milliseconds since the epoch, on the server's clock. */
    now(): number;
    /** Advances the server's time. */
    pass(milliseconds: number): Promise<void>;
  }>;

type Answered = Readonly<{
  writeResults: readonly Readonly<{ updateTime: object | null; transformResults: readonly object[] }>[];
  commitTime: object;
}>;

type Parts = Pick<FirestoreWorld, 'now' | 'pass'> &
  Readonly<{ unindexed(): Promise<string>; end(): Promise<void> }>;

export async function embeddedWorld(): Promise<FirestoreWorld> {
  // Starts at the current time, to match Google's emulator, which only supports real time.
  const clock = manualClock(Date.now());
  const server = await startFirestore({ clock, ttl: [EXPIRING], indexes: { mode: 'off' } });
  const others: Awaited<ReturnType<typeof startFirestore>>[] = [];
  return world(server.address, 'test-project', {
    now: clock.now,
    async pass(milliseconds) {
      clock.advance(milliseconds);
      // Waits briefly, because events that became due may still be in transit to a client.
      await wait(5);
    },
    async unindexed() {
      const other = await startFirestore({ clock, indexes: { mode: 'enforce' } });
      others.push(other);
      return other.address;
    },
    async end() {
      await server.close();
      await Promise.all(others.map((other) => other.close()));
    },
  });
}

export async function officialWorld(address: string, project: string): Promise<FirestoreWorld> {
  return world(address, project, {
    now: Date.now,
    pass: (milliseconds) => wait(milliseconds),
    unindexed: async () => address,
    end: async () => {},
  });
}

function world(address: string, project: string, { now, pass, unindexed, end }: Parts): FirestoreWorld {
  const database = `projects/${project}/databases/(default)`;
  const calls = connect(address, database);
  const clients: Firestore[] = [];
  let db: Firestore | undefined;
  const clientAt = (at: string, settings: Settings = {}): Firestore => {
    // The client reads FIRESTORE_EMULATOR_HOST when it is created, and then needs no credentials. The second variable
    // stops it from looking for Google's metadata server.
    process.env['FIRESTORE_EMULATOR_HOST'] = at;
    process.env['METADATA_SERVER_DETECTION'] = 'none';
    const made = new Firestore({ projectId: project, ...settings });
    clients.push(made);
    return made;
  };
  return {
    ...calls,
    get db() {
      // Created lazily, because cases that only make raw calls need no client.
      db ??= clientAt(address);
      return db;
    },
    client: (settings) => clientAt(address, settings),
    unindexed: async () => clientAt(await unindexed()),
    project,
    database,
    doc: (path) => `${database}/documents/${path}`,
    commit: async (...writes) => (await calls.call('Commit', { database, writes }))[0] as Answered,
    now,
    pass,
    async close() {
      calls.close();
      await Promise.all(clients.map((each) => each.terminate()));
      await end();
    },
  };
}
