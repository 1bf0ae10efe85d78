/**
 * Defines the compatibility scenarios. A scenario's `write` leaves unfinished work in a store, and its `resume`
 * continues that work.
 *
 * The recorder runs `write` with an earlier release of the library. The tests run both functions with the current
 * library. Import the library only by its public entry points or with `importSource`, because the recorder redirects
 * them to the release.
 */
import {
  ack,
  type Clock,
  type Context,
  contextFor,
  type Handler,
  type Message,
  type OutgoingMessage,
} from 'pubsub-guarantees';
import type { ClaimStore, InboxStore } from 'pubsub-guarantees/dedup';
import type { OutboxStore } from 'pubsub-guarantees/outbox';
import type { SagaStore, StepRecords, TraceStore } from 'pubsub-guarantees/sagas';
import type { Task } from 'pubsub-guarantees/tasks';
import {
  type MemoryPublisher,
  type MemoryTasks,
  memoryPublisher,
  memoryTasks,
} from 'pubsub-guarantees/testing';

export const PROJECT = 'test-project';
export const CONSUMER = 'shop';
export const SOURCE = `projects/${PROJECT}/subscriptions/shop`;

/** The age of a recording when a test opens it. Default leases have expired by then, but no retention period has. */
export const DOWNTIME_MS = 5 * 60_000;

/** The messages and tasks that were in Pub/Sub and Cloud Tasks when the process stopped. */
export type InTransit = Readonly<{ messages: readonly OutgoingMessage[]; tasks: readonly Task[] }>;

export type Run = Readonly<{
  clock: Clock;
  publisher: MemoryPublisher;
  queue: MemoryTasks;
  context(consumer?: string): Context;
  /**
   * Simulates a crash. It starts `work` and resolves when `work` calls `hang`, which blocks it as if its process had
   * died.
   */
  interrupt(work: (hang: () => Promise<never>) => Promise<unknown>): Promise<void>;
  /** Ends the interrupted work. Call it after you have dumped the store. */
  finish(): Promise<void>;
}>;

export type Scenario<Stores> = Readonly<{
  name: string;
  /** The expected result, which is used in the test's title. */
  outcome: string;
  /**
   * The first storage format that has this scenario's records (default 2). If the scenario needs an entry point that
   * earlier releases lack, load it with `import()`, so that the recorder still runs for those releases.
   */
  sinceFormat?: number;
  write(stores: Stores, run: Run): Promise<void>;
  resume(stores: Stores, run: Run, inTransit: InTransit): Promise<void>;
}>;

/** The stores that both Firestore and Postgres provide. */
export type TransactionalStores<Tx> = Readonly<{
  claims: ClaimStore;
  inbox: InboxStore<Tx>;
  outbox: OutboxStore<Tx>;
  sagas: SagaStore<Tx>;
  steps: StepRecords<Tx>;
  traces: TraceStore<Tx>;
  transact<Result>(work: (transaction: Tx) => Promise<Result>): Promise<Result>;
}>;

/** A store's contents as text, and the store's time when they were dumped. */
export type Dump = Readonly<{ text: string; atMs: number }>;

export type Database<Stores> = Readonly<{
  stores: Stores;
  clock: Clock;
  dump(): Promise<string>;
  /** The records of each table or collection, as JSON. */
  records(): Promise<object>;
  migrate?(): Promise<void>;
  /** Gives each held message its own document, as a large backlog does. */
  moveInlineMessages?(): Promise<void>;
  close(): Promise<void>;
}>;

export type Backend<Stores> = Readonly<{
  /** The folder of the recordings. */
  name: string;
  extension: string;
  scenarios: readonly Scenario<Stores>[];
  /** Opens a database with the release's schema. It is empty unless you pass a dump. */
  open(dump?: Dump): Promise<Database<Stores>>;
}>;

export function startRun(clock: Clock): Run {
  const finished = Promise.withResolvers<void>();
  const interrupted: Promise<unknown>[] = [];
  return {
    clock,
    publisher: memoryPublisher(),
    queue: memoryTasks({ clock }),
    context: (consumer = CONSUMER) => contextFor(clock, { consumer, source: SOURCE }),
    async interrupt(work) {
      const reached = Promise.withResolvers<'hung'>();
      const running = work(async () => {
        reached.resolve('hung');
        await finished.promise;
        throw new Error('The scenario has finished.');
      });
      interrupted.push(running);
      const first = await Promise.race([reached.promise, running]);
      if (first !== 'hung') throw new Error('The work ended before it was interrupted.', { cause: first });
    },
    async finish() {
      finished.resolve();
      await Promise.allSettled(interrupted);
    },
  };
}

export const topic = (id: string): string => `projects/${PROJECT}/topics/${id}`;

/** A delivered message whose data is its ID. */
export function message({ clock }: Run, id: string, attributes: Record<string, string> = {}): Message {
  return { id, data: Buffer.from(id), attributes, publishTime: new Date(clock.now()) };
}

/** A message to publish. */
export function event(text: string): OutgoingMessage {
  return { topic: topic('events'), data: Buffer.from(text), attributes: {} };
}

export const textOf = ({ data }: Readonly<{ data: Uint8Array }>): string => Buffer.from(data).toString();

/** A handler that appends the data of each message to `handled`. */
export function collectInto(handled: string[]): Handler {
  return async (delivered) => {
    handled.push(textOf(delivered));
    return ack();
  };
}

/** Imports a file of `shared/src` that has no entry point, from the release that runs the scenario. */
export const importSource = <Module>(path: string): Promise<Module> =>
  import(new URL(`../${path}`, import.meta.resolve('pubsub-guarantees')).href) as Promise<Module>;
