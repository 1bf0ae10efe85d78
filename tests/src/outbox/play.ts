/**
 * Runs one schedule against the relay or a mutant in virtual time, and returns the violated invariants.
 *
 * Three processes share one store and one topic. Each adds messages and runs periodic relay passes. A process can be
 * paused, or crash at any request and be replaced. It may also receive trigger events for new rows, which can be lost,
 * late or duplicated. The faults eventually stop, and every row must then be published.
 */
import { type Clock, sleep } from '#shared/core/clock.ts';
import { storeUnavailable, TransientError } from '#shared/core/errors.ts';
import { hashOf } from '#shared/core/hash.ts';
import { silent } from '#shared/core/log.ts';
import type { OutgoingMessage } from '#shared/core/message.ts';
import type { Publisher } from '#shared/publish/publisher.ts';
import { virtualClock } from '#shared/testing/index.ts';
import { memoryTable, type Network, type Table } from '#shared/outbox/memory/table.ts';
import { memoryOutbox, type MemoryOutbox } from '#shared/outbox/memory/index.ts';
import { type Added, outbox, type SlotOptions } from '#shared/outbox/outbox.ts';
import { relay } from '#shared/outbox/relay.ts';
import { type Invariant, type Outcome, violations } from './invariants.ts';
import { supervise } from '#shared/fixtures/supervisor.ts';
import { cycleFaults } from '#shared/testing/engine/faults.ts';
import { plannedDeaths } from '../engine/places.ts';
import { startProcess } from '#shared/testing/engine/process.ts';
import { type Schedule, type Site, FAULTS_END_MS } from './schedule.ts';
import { message } from './world.ts';

export type Parts = Readonly<{
  store: MemoryOutbox;
  publisher: Publisher;
  /** The process's clock, whose wall time may be skewed. */
  clock: Clock;
  newId: () => string;
}>;

/** An implementation of one process's writer and relay. */
export type Way = Readonly<{
  /** The source of row timestamps. By default the store sets them. */
  stamp?: (clock: Clock) => () => number;
  start(parts: Parts): Readonly<{
    pass(signal: AbortSignal): Promise<unknown>;
    add(texts: readonly string[], slot: SlotOptions, fast: boolean): Promise<Added>;
    /** Handles the trigger event for a row. If absent, the process receives no events. */
    tell?(id: string): Promise<unknown>;
  }>;
}>;

export const asBuilt: Way = {
  start(parts) {
    const { tell: _told, ...started } = withTrigger.start(parts);
    return started;
  },
};

export const withTrigger: Way = {
  start({ store, publisher, clock, newId }) {
    const relayed = relay(store, publisher, { clock, log: silent, newId, pageSize: 2 });
    const boxes = {
      fast: outbox(store, { relay: relayed, clock, newId }),
      slow: outbox(store, { clock, newId }),
    };
    return {
      pass: (signal) => relayed.sweep({ signal }),
      add: (texts, slot, fast) =>
        store.transact(async (transaction) => {
          const reserved = await boxes[fast ? 'fast' : 'slow'].reserve(transaction, slot);
          return reserved.add(...texts.map(message));
        }),
      tell: (id) => relayed.tailRow(id),
    };
  },
};

/**
 * The possible delivery patterns of a row's trigger event: lost, once, twice, late, or twice at the same time. Each
 * number is a delay after the row's commit, in milliseconds.
 */
const EVENTS: readonly (readonly number[])[] = [[], [100], [100, 2_000], [40_000], [300, 300]];
/** Derives a number below `among` from a row's ID, so that a schedule is reproducible. */
const drawnBy = (id: string, among: number): number =>
  Buffer.from(hashOf('event', id)).readUInt32BE(0) % among;

const WORKERS = 3;
const PASS_EVERY_MS = 60_000;
/**
 * The simulation's time limit. The time after the last fault is several times the sum of a lease, a process pause and
 * the longest backoff.
 */
const LIMIT_MS = FAULTS_END_MS + 1_800_000;

export async function play(
  way: Way,
  schedule: Schedule,
  died: (site: Site) => void = () => {},
): Promise<readonly Readonly<{ invariant: Invariant; text: string }>[]> {
  const { calls, faults, down, away, pauses, deaths, skews } = schedule;
  const clock = virtualClock();
  const documents = memoryTable();
  const table: Table = {
    ...documents,
    put(name, value) {
      const isNew = documents.get(name) === undefined;
      const version = documents.put(name, value);
      const [, id] = /^row\/(.*)$/.exec(name) ?? [];
      if (isNew && id !== undefined) created(id);
      return version;
    },
  };
  const hasFaults = (): boolean => clock.monotonic() < FAULTS_END_MS;
  const applied: OutgoingMessage[] = [];
  const outcomes: Outcome[] = calls.map(() => ({ kind: 'unknown' }));
  const due = plannedDeaths(deaths, died);

  const nextFault = cycleFaults(faults);
  let ids = 0;
  const isIn = (times: typeof down): boolean =>
    times.some(({ at, milliseconds }) => {
      const now = clock.monotonic();
      return now >= at && now < at + milliseconds;
    });
  const workers = supervise(WORKERS, (slot, replace) => {
    const end = new AbortController();
    const process = startProcess(clock, {
      faultOf: () => (hasFaults() ? nextFault() : undefined),
      dies: (request, when) => hasFaults() && due.dies(`${when} ${request}` as Site),
      lost: (_request, how) => storeUnavailable(how),
      died() {
        end.abort();
        replace();
      },
    });
    const network: Network = process.call;
    const wrong = skews[slot % skews.length] ?? 0;
    const skewed: Clock = { ...process.clock, now: () => clock.now() + wrong };
    const stamp = way.stamp?.(skewed);
    const store = memoryOutbox({
      clock: process.clock,
      network,
      table,
      shards: 2,
      ...(stamp !== undefined && { stamp }),
    });
    const publisher: Publisher = {
      publish: (outgoing) =>
        network('publish', async () => {
          if (isIn(away)) return undefined;
          applied.push(outgoing);
          return String(applied.length);
        }).then((id) => id ?? Promise.reject(new TransientError('PUBSUB_UNAVAILABLE', 'the topic is away'))),
    };
    const newId = (): string => `id-${(ids += 1)}`;
    const started = way.start({ store, publisher, clock: skewed, newId });
    const loop = async (): Promise<void> => {
      while (!end.signal.aborted && clock.monotonic() < LIMIT_MS) {
        await sleep(process.clock, PASS_EVERY_MS + slot * 1_000, end.signal);
        if (!isIn(down) || !hasFaults()) await started.pass(end.signal).catch(() => {});
      }
    };
    void loop();
    return { ...started, pause: process.pause, end };
  });
  function created(id: string): void {
    for (const [index, delayMs] of (EVENTS[drawnBy(id, EVENTS.length)] ?? []).entries()) {
      const worker = (drawnBy(id, WORKERS) + index) % WORKERS;
      clock.after(
        delayMs,
        () =>
          void workers
            .at(worker)
            .tell?.(id)
            .catch(() => {}),
      );
    }
  }
  for (const { at, worker, milliseconds } of pauses) {
    clock.after(at, () => workers.at(worker).pause(milliseconds));
  }
  for (const [index, { at, worker, key, count, fast }] of calls.entries()) {
    const texts = Array.from({ length: count }, (_, part) => `call ${index} part ${part}`);
    const slot = key === 2 ? {} : { sequenceKey: `key-${key}` };
    const make = async (): Promise<void> => {
      try {
        const added = await workers.at(worker).add(texts, slot, fast);
        outcomes[index] = { kind: 'committed' };
        await added.afterCommit();
      } catch {
        // The result is unknown. The transaction may have committed or may still commit.
      }
    };
    clock.after(at, () => void make());
  }

  await clock.advance(FAULTS_END_MS);
  const isOut = (): boolean => table.rows().every(({ state }) => state === 'sent');
  // Leaves time for at least one more relay pass after the last delayed request has arrived.
  await clock.advance(60_000);
  while (!isOut() && clock.monotonic() < LIMIT_MS) await clock.advance(60_000);
  for (let slot = 0; slot < workers.size; slot += 1) workers.at(slot).end.abort();
  return violations(table, applied, calls, outcomes);
}
