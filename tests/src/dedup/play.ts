/**
 * Runs one schedule against a deduplication implementation in virtual time, and returns the violated invariants. The
 * shared store is either documents with preconditions or rows updated by SQL statements.
 *
 * Three processes share the store. Messages are redelivered with a backoff until they are acked. The faults stop after
 * a while, and all work must then finish.
 */
import { type Clock, sleep } from '#shared/core/clock.ts';
import { codeOf, storeUnavailable } from '#shared/core/errors.ts';
import { compose } from '#shared/core/compose.ts';
import type { Handler, Middleware } from '#shared/core/handler.ts';
import type { Message } from '#shared/core/message.ts';
import { type Outcome, retry } from '#shared/core/outcome.ts';
import { virtualClock } from '#shared/testing/index.ts';
import type { ClaimStore } from '#shared/dedup/claim-store.ts';
import { dedup } from '#shared/dedup/dedup.ts';
import { type ClaimDocuments, documentClaims } from '#shared/dedup/document-claims.ts';
import { memoryDocuments } from '#shared/dedup/memory.ts';
import { supervise } from '#shared/fixtures/supervisor.ts';
import { cycleFaults, type NetworkFault } from '#shared/testing/engine/faults.ts';
import { plannedDeaths } from '../engine/places.ts';
import { type Process, startProcess } from '#shared/testing/engine/process.ts';
import { through } from '#shared/fixtures/simulated-port.ts';
import { aContext, aMessage } from '#shared/fixtures/deliveries.ts';
import { faultyDocuments } from './fixture.ts';
import { type Violation, watch } from './invariants.ts';
import { namedPorts, PLACES } from './places.ts';
import { type Recorded, recorded } from './recorded.ts';
import type { Schedule } from './schedule.ts';

/** Creates one process's deduplication middleware on a store that may fail. */
export type Way<Records> = (records: Records, parts: Parts<Records>) => Middleware;
export type Dedup = Way<ClaimDocuments>;

/** A kind of store that the simulated processes share. */
export type Kind<Records extends object> = Readonly<{
  /** Creates a fault-free store that records its own state for the invariant checks. */
  recorded(clock: Clock): Recorded & Readonly<{ records: Records }>;
  faulty(records: Records, clock: Clock, fault: () => NetworkFault | undefined): Records;
  /** Wraps the store so that its calls go through a simulated process. */
  through(call: Process['call'], records: Records): Records;
  /** Converts one of `PLACES` to this store's crash point. */
  toPlace(place: string): string;
}>;

/** The dependencies of one process's middleware. */
type Parts<Records> = Readonly<{
  clock: Clock;
  /** The clock for the timeouts of store calls. */
  guardClock: Clock;
  newId: () => string;
  /** Creates a claim store whose requests are crash points. */
  withCrashPoints?: (create: (records: Records) => ClaimStore) => ClaimStore;
}>;

/** The real middleware on the claim store that `claims` creates. */
export const dedupOver =
  <Records>(claims: (records: Records, clock: Clock, timeoutMs: number) => ClaimStore): Way<Records> =>
  (records, { clock, guardClock, newId, withCrashPoints }) => {
    const create = (port: Records): ClaimStore => claims(port, guardClock, STORE_TIMEOUT_MS);
    return dedup(withCrashPoints?.(create) ?? create(records), { clock, newId });
  };

export const asBuilt: Dedup = dedupOver(documentClaims);

/** Receives the crash point of each crash. Without this callback, a schedule runs without its planned crashes. */
export type Died = (place: string) => void;

export const STORE_TIMEOUT_MS = 5_000;
const WORKERS = 3;
const ACK_DEADLINE_MS = 60_000;
const BACK_OFF_MS = 10_000;
const REDRIVE_MS = 5_000;
const FAULTS_END_MS = 300_000;
const ATTEMPTS = 200;
/** The time limit of a simulation. It is longer than all delivery attempts of a message take together. */
const LIMIT_MS = (ACK_DEADLINE_MS + BACK_OFF_MS + REDRIVE_MS) * ATTEMPTS;

const documentsKind: Kind<ClaimDocuments> = {
  recorded: (clock) => recorded(memoryDocuments({ clock }), clock),
  faulty: faultyDocuments,
  through: (call, documents) =>
    through(call, documents, { create: 'create', read: 'read', update: 'update', remove: 'remove' }),
  toPlace: (place) => place,
};

export const play = (way: Dedup, schedule: Schedule, died?: Died) =>
  playOver(documentsKind, way, schedule, died);

export async function playOver<Records extends object>(
  kind: Kind<Records>,
  way: Way<Records>,
  schedule: Schedule,
  died?: Died,
): Promise<readonly Violation[]> {
  const { publishes, runs, faults, outages, pauses, crashes } = schedule;
  const clock = virtualClock();
  const hasFaults = (): boolean => clock.monotonic() < FAULTS_END_MS;

  const store = kind.recorded(clock);
  const nextFault = cycleFaults(faults);
  const records = kind.faulty(store.records, clock, (): NetworkFault | undefined => {
    const fault = nextFault();
    if (!hasFaults()) return undefined;
    const now = clock.monotonic();
    const isOut = outages.some(({ at, milliseconds }) => now >= at && now < at + milliseconds);
    return isOut ? { kind: 'refused' } : fault;
  });

  const watched = watch(
    clock,
    store,
    publishes.map(({ key }) => `key-${key}`),
    runs,
    hasFaults,
  );

  const due = plannedDeaths(
    crashes.map(({ place, hit }) => ({ place: kind.toPlace(place), hit })),
    died,
  );
  const reached = new Set<string>();

  let owners = 0;
  const workers = supervise(WORKERS, (_slot, replace) => {
    const process = startProcess(clock, {
      dies(request, when) {
        if (died === undefined) return false;
        const place = kind.toPlace(`${when} ${request}`);
        reached.add(place);
        return hasFaults() && due.dies(place);
      },
      died: replace,
      lost: (_request, how) => storeUnavailable(how),
    });
    const named = namedPorts(process);
    const watching = watched.handler(() => process.clock);
    const handler: Handler = (...delivery) => process.call('handler', () => watching(...delivery));
    const middleware = way(kind.through(process.call, records), {
      clock: named.clock,
      guardClock: process.clock,
      newId: () => `owner-${(owners += 1)}`,
      withCrashPoints: (create) => named.claims((call) => create(kind.through(call, records))),
    });
    return { process, deliver: compose(handler, [middleware]) };
  });
  for (const { at, worker, milliseconds } of pauses) {
    clock.after(at, () => {
      const { process } = workers.at(worker);
      if (milliseconds === 'for ever') process.crash();
      else process.pause(milliseconds);
    });
  }

  let deliveries = 0;
  const settleOne = async (message: Message, at: number): Promise<void> => {
    await sleep(clock, at);
    for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
      const worker = workers.at((deliveries += 1));
      const deadline = clock.monotonic() + ACK_DEADLINE_MS;
      const noAnswer = sleep(clock, ACK_DEADLINE_MS).then((): Outcome => retry(new Error('no answer')));
      const outcome = await Promise.race([
        worker.deliver(message, aContext(worker.process.clock, { deadline })),
        noAnswer,
      ]);
      const isConflict = outcome.kind === 'deadLetter' && codeOf(outcome.error) === 'DEDUP_CONFLICT';
      if (outcome.kind === 'ack' || isConflict) return watched.settled(message, outcome);
      // Waits before the next delivery. For a dead letter, this simulates an operator who inspects it and sends it
      // again.
      await sleep(clock, outcome.kind === 'deadLetter' ? REDRIVE_MS : BACK_OFF_MS);
    }
    watched.settled(message, undefined);
  };
  const all = publishes.map(({ key, at, copy, other }, index) => {
    const id = copy ? `copy-${key}` : String(index);
    const text = other && !copy ? 'other data' : 'data';
    return settleOne(aMessage(id, { text, dedupId: `key-${key}` }), at);
  });
  await clock.until(Promise.all(all), LIMIT_MS);
  for (const place of PLACES) reached.delete(kind.toPlace(place));
  if (reached.size > 0) throw new Error(`Add these crash points to PLACES: ${[...reached].join(', ')}.`);
  return watched.violations();
}
