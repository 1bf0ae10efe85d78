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
import { type Call, type Place, siteOf } from './await-sites.ts';
import { type Recorded, recorded } from './recorded.ts';
import type { Schedule } from './schedule.ts';

/** Creates one process's deduplication middleware on a store that may fail. */
export type Way<Records> = (records: Records, parts: Parts) => Middleware;
export type Dedup = Way<ClaimDocuments>;

/** A kind of store that the simulated processes share. */
export type Kind<Records extends object> = Readonly<{
  /** Creates a fault-free store that records its own state for the invariant checks. */
  recorded(clock: Clock): Recorded & Readonly<{ records: Records }>;
  faulty(records: Records, clock: Clock, fault: () => NetworkFault | undefined): Records;
  /** Wraps the store so that its calls go through a simulated process. `site` returns a call's source location. */
  through(call: Process['call'], records: Records, site: (call: Call) => string): Records;
}>;

/** The dependencies of one process's middleware. `guardClock` is the clock for the timeouts of store calls. */
type Parts = Readonly<{ clock: Clock; guardClock: Clock; newId: () => string }>;

export const asBuilt: Dedup = (documents, { clock, guardClock, newId }) =>
  dedup(documentClaims(documents, guardClock, STORE_TIMEOUT_MS), { clock, newId });

/**
 * `places` lists the points in the source at which the simulation can kill a process. `died` is called for each kill,
 * with a label of the form `before file.ts:line` or `after file.ts:line`.
 */
export type Deaths = Readonly<{ places: readonly Place[]; died(place: string): void }>;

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
  through: (call, documents, site) =>
    through(call, documents, {
      create: () => site('documents.create'),
      read: () => site('documents.read'),
      update: () => site('documents.update'),
      remove: () => site('documents.remove'),
    }),
};

export const play = (way: Dedup, schedule: Schedule, deaths: Partial<Deaths> = {}) =>
  playOver(documentsKind, way, schedule, deaths);

export async function playOver<Records extends object>(
  kind: Kind<Records>,
  way: Way<Records>,
  schedule: Schedule,
  deaths: Partial<Deaths> = {},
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

  const { places = [], died } = deaths;
  const planned = crashes.flatMap(({ site, hit, among }) => {
    const candidates = places.filter(({ name }) => name.includes(among));
    const place = candidates[site % candidates.length];
    return place === undefined ? [] : [{ ...place, place: `${place.when} ${place.site}`, hit }];
  });
  const due = plannedDeaths(planned, died);
  /**
   * Returns the call's source location if a crash is still planned for this kind of call. Otherwise it returns the
   * call's name, because reading the stack trace is slow.
   */
  const siteIfDue = (call: Call): string => {
    if (!hasFaults()) return call;
    const open = due.open();
    return planned.some((one) => one.call === call && open.includes(one.place)) ? siteOf(call) : call;
  };

  let owners = 0;
  const workers = supervise(WORKERS, (_slot, replace) => {
    const process = startProcess(clock, {
      dies: (site, when) => due.dies(`${when} ${site}`),
      died: replace,
      lost: (_site, how) => storeUnavailable(how),
    });
    const sleepy: Clock = {
      ...process.clock,
      after(milliseconds, callback) {
        process.pass(siteIfDue('sleep'), 'before');
        return process.clock.after(milliseconds, callback);
      },
    };
    const mine = kind.through(process.call, records, siteIfDue);
    const watching = watched.handler(() => sleepy);
    const handler: Handler = (...delivery) =>
      process.call(siteIfDue('await next'), () => watching(...delivery));
    const newId = (): string => `owner-${(owners += 1)}`;
    const deliver = compose(handler, [way(mine, { clock: sleepy, guardClock: process.clock, newId })]);
    return { process, clock: sleepy, deliver };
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
        worker.deliver(message, aContext(worker.clock, { deadline })),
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
  return watched.violations();
}
