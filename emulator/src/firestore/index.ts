/**
 * Firestore in memory for the real client libraries: `FIRESTORE_EMULATOR_HOST=<address>`. Isolation is real
 * (see locks.ts); projects and databases are separate and exist as soon as they are named. What is
 * not saved is gone with the process.
 */
import { status } from '@grpc/grpc-js';
import { type Clock, systemClock } from '../clock.ts';
import type { Faults } from '../faults/faults.ts';
import { restartable } from '../faults/restart.ts';
import { rpcFaults } from '../faults/rpc.ts';
import { type RunningServer, serve } from '../edge/grpc-server.ts';
import { StatusError } from '../edge/status.ts';
import { firestoreDefinition } from '../edge/protos.ts';
import { withBytesChecked } from '../edge/unary.ts';
import { admission, mapSteps, type Steps } from '../steps.ts';
import { abandoned } from './abandoned.ts';
import { checkRequestSize } from './commits.ts';
import type { Database, DatabaseStats } from './database.ts';
import { indexChecks, type IndexOptions } from './index-check.ts';
import { parseDefinitions } from './index-definitions.ts';
import { indexEntryCheck } from './index-entry-limits.ts';
import type { OpenStreams } from './listen.ts';
import { firestoreLook, type FirestoreLook } from './look.ts';
import { parseFirestore, captureFirestore } from './saved.ts';
import { firestoreService } from './service.ts';
import type { Microseconds } from './time.ts';
import { checkTriggers, firestoreTriggers, type Trigger } from './triggers.ts';
import { expiringDatabase, parsePolicies, type TtlPolicy } from './ttl.ts';

export type FirestoreOptions = Readonly<{
  /** Default 0: any free port. */
  port?: number;
  /** Default: real time. */
  clock?: Clock;
  /** Gets one line for each error that is this server's own fault, and for each index that is missing. Default: nowhere. */
  log?: (line: string) => void;
  /** What goes wrong on request. */
  faults?: Faults;
  /**
   * Time-to-live policies of every database: a document of the collection group is deleted within an hour of the
   * clock after the time in the field (the service: typically within 24 hours). A field of another type than
   * timestamp never expires. One field for each collection group. Default: none.
   */
  ttl?: readonly TtlPolicy[];
  /** The indexes that queries would need in the service, and that documents have entries in. */
  indexes?: IndexOptions;
  /** Where requests go for each document that is created: those that are there now. Default: none. */
  triggers?: () => readonly Trigger[];
  /** Triggers also go to addresses that are not this machine's own. Default: false, and such a request fails. */
  remoteTargets?: boolean;
}>;

export type { Trigger } from './triggers.ts';

/** Sums over all databases. */
type FirestoreStats = DatabaseStats &
  Readonly<{
    databases: number;
    /** What is listened to: each target of each stream. */
    listeners: number;
  }>;

export type RunningFirestore = RunningServer &
  Readonly<{
    stats(): FirestoreStats;
    look: FirestoreLook;
    /** Events of triggers that are not answered, calls that wait for their turn, and indexes that calls wait for. */
    inFlight(): number;
    /** Removes every document of every database and ends every transaction. */
    clear(): void;
    /** Everything that it holds as plain JSON data; the form is described in saved.ts. */
    save(): object;
    /** The same for writing it in pieces: its long lists are iterators over what it holds at this moment. */
    capture(): object;
    /**
     * Replaces everything that it holds, at once; `{}` is an empty server. Listeners and calls that wait end with
     * UNAVAILABLE, so that clients try again, and transactions are rolled back. Throws an error of one line that names
     * the place, and then nothing has changed.
     */
    load(saved: unknown): void;
    /** `load` as a generator that builds the state step by step, or throws so. Its result puts the state in place. */
    prepare(saved: unknown): Generator<void, () => void, void>;
  }>;

const WRITING = /^(?:Commit|BatchWrite|CreateDocument|UpdateDocument)$/;
/** About 5 ms of small calls. */
const CALLS_PER_TURN = 16;

/** How tests empty a database of Google's emulator: https://firebase.google.com/docs/emulator-suite/connect_firestore */
const CLEAR = /^\/emulator\/v1\/(projects\/[^/]+\/databases\/[^/]+)\/documents\/?$/;

/**
 * Starts Firestore alone. Throws an error that names the port when it is taken, or a policy or an index that is not legal.
 *
 * @example
 * ```ts
 * const server = await startFirestore();
 * process.env['FIRESTORE_EMULATOR_HOST'] = server.address;
 * after(server.close);
 * ```
 */
export async function startFirestore(options: FirestoreOptions = {}): Promise<RunningFirestore> {
  const { port = 0, clock = systemClock(), log = () => undefined, ttl = [], indexes = {}, faults } = options;
  const { triggers = () => [], remoteTargets = false } = options;
  checkTriggers(triggers());
  const policies = parsePolicies(ttl);
  const definitions = parseDefinitions(indexes.definitions ?? {}, 'indexes.definitions');
  const checks = indexChecks(indexes.mode, definitions, log);
  const checkEntries = indexEntryCheck(definitions);
  const databases = new Map<string, Database>();
  const streams: OpenStreams = new Set();
  /** By name: a database that is there again, for another state was loaded, does not go back in time. */
  const latestTimes = new Map<string, Microseconds>();
  const create = (name: string): Database =>
    expiringDatabase(name, clock, policies, log, {
      after: latestTimes.get(name) ?? 0,
      checkEntries,
      onWritten: fired.committed,
    });
  const named = (name: string): Database => {
    const found = databases.get(name) ?? create(name);
    databases.set(name, found);
    return found;
  };
  const fired = firestoreTriggers({
    clock,
    triggers,
    definition: firestoreDefinition(),
    faults,
    remoteTargets,
    log: (line) => log(`firestore: ${line}`),
  });
  const definition = withBytesChecked(firestoreDefinition(), WRITING, (bytes) =>
    checkRequestSize(bytes.length),
  );
  const follow = abandoned(clock, (name, transaction) => named(name).rollback(transaction));
  const calls = admission(CALLS_PER_TURN);
  const service = firestoreService(named, checks, follow, log, streams, calls);
  const server = await serve(port, [[definition, service]], {
    onDisconnect: follow.disconnected,
    async emulatorPaths(method, path) {
      const name = method === 'DELETE' ? CLEAR.exec(path)?.[1] : undefined;
      if (name === undefined) return undefined;
      databases.get(decodeURIComponent(name))?.clear();
      return { status: 200, body: {} };
    },
    ...(faults && { intercept: rpcFaults(faults, 'firestore') }),
  });
  const clear = (): void => {
    for (const each of databases.values()) each.clear();
  };
  const state = {
    capture: () => captureFirestore(databases),
    *prepare(saved: unknown): Steps<() => void> {
      const restored = yield* mapSteps(yield* parseFirestore(saved), function* ({ name, docs, latestTime }) {
        const filled = create(name);
        return { name, latestTime, filled, open: yield* filled.restore(docs) };
      });
      return () => {
        endAll();
        for (const { name, latestTime, filled, open } of restored) {
          databases.set(name, filled);
          open(Math.max(latestTime, latestTimes.get(name) ?? 0));
        }
      };
    },
  };
  function endAll(): void {
    const error = new StatusError(status.UNAVAILABLE, 'The server begins anew with another state.');
    for (const end of streams) end(error);
    for (const [name, each] of databases) {
      each.end(error);
      latestTimes.set(name, each.latest());
    }
    databases.clear();
    fired.clear();
    follow.close();
  }
  const restarts = restartable(faults, 'firestore', clock, server, state, log);
  return {
    ...server,
    save: restarts.save,
    capture: restarts.capture,
    load: restarts.load,
    prepare: restarts.prepare,
    stats: () => sum([...databases.values()]),
    inFlight: () =>
      databases.values().reduce((count, each) => count + each.building(), fired.inFlight() + calls.waiting()),
    look: firestoreLook(databases),
    clear,
    async close() {
      restarts.detach();
      // First what waits, so that nothing holds the server up; then what arrived meanwhile, so that no timer is left.
      clear();
      await server.close();
      await calls.enter();
      follow.close();
      clear();
      fired.clear();
    },
  };
}

function sum(all: readonly Database[]): FirestoreStats {
  const stats = all.map((each) => each.stats());
  const total = (key: keyof DatabaseStats): number => stats.reduce((count, each) => count + each[key], 0);
  return {
    databases: all.length,
    listeners: all.reduce((count, { feed }) => count + feed.watched(), 0),
    documents: total('documents'),
    openTransactions: total('openTransactions'),
    heldLocks: total('heldLocks'),
    waitingRequests: total('waitingRequests'),
    replacedDocuments: total('replacedDocuments'),
  };
}
