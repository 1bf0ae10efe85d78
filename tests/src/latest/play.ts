/** Runs a schedule in virtual time. As in Pub/Sub, a message is redelivered until it is acknowledged. */
import { sleep } from '#shared/core/clock.ts';
import { storeUnavailable } from '#shared/core/errors.ts';
import { compose } from '#shared/core/compose.ts';
import type { Handler, Middleware } from '#shared/core/handler.ts';
import { ack, retry } from '#shared/core/outcome.ts';
import { aContext, aMessage } from '#shared/fixtures/deliveries.ts';
import { type LatestOptions, latest } from '#shared/policies/latest.ts';
import { memoryLatest } from '#shared/policies/latest/memory.ts';
import type { LatestStore } from '#shared/policies/latest/store.ts';
import { startProcess } from '#shared/testing/engine/process.ts';
import { virtualClock } from '#shared/testing/virtual-clock.ts';
import { plannedDeaths } from '../engine/places.ts';
import { PROCESSES, type Schedule } from './schedule.ts';

export type Invariant =
  | 'the final version is delivered'
  | 'no older version starts after a newer one'
  | 'one handler runs at a time'
  | 'fencing tokens grow'
  | 'every message is acknowledged';

/** The middleware under test, and a wrapper around its store. A mutant replaces one of them. */
export type Way = Readonly<{
  stage(store: LatestStore, options: LatestOptions): Middleware;
  server(store: LatestStore): LatestStore;
}>;

export const asBuilt: Way = { stage: latest, server: (store) => store };

const REDELIVERY_MS = 10_000;
const ACK_DEADLINE_MS = 70_000;
const HORIZON_MS = 3_600_000;

/**
 * Formats a version number as a large integer or a timestamp. Consecutive versions differ by so little that they would
 * be equal as JavaScript numbers or Dates.
 */
const FORMATS = {
  integer: (version: number) => String(2n ** 62n + BigInt(version)),
  time: (version: number) => `2030-01-01T00:00:00.00000000${version}Z`,
  tie: () => '1',
};

type Run = Readonly<{ key: string; version: number; token: bigint; isLive(): boolean }>;

export async function play(way: Way, schedule: Schedule, died?: (place: string) => void) {
  const clock = virtualClock();
  const server = way.server(memoryLatest({ clock }));
  const deaths = plannedDeaths<string>(schedule.deaths, died);
  const [faults, plannedRuns] = [[...schedule.faults], [...schedule.runs]];
  const runs: Run[] = [];
  const succeeded = new Set<string>();
  const unacknowledged = new Set(schedule.deliveries.keys());
  const violations: { invariant: Invariant; text: string }[] = [];
  const check = (invariant: Invariant, holds: boolean, text: string): void => {
    if (!holds) violations.push({ invariant, text: `${text} at ${clock.monotonic()} ms` });
  };

  const observeStart = (run: Run): void => {
    for (const earlier of runs.filter(({ key }) => key === run.key)) {
      const text = `${run.key}: version ${run.version} after ${earlier.version}`;
      check('no older version starts after a newer one', run.version >= earlier.version, text);
      check('one handler runs at a time', !earlier.isLive(), text);
      check('fencing tokens grow', run.token > earlier.token, text);
    }
    runs.push(run);
  };

  const startWorker = () => {
    const process = startProcess(clock, {
      faultOf: (request) => (request === 'handler' ? undefined : faults.shift()),
      dies: (request, when) => deaths.dies(`${when} ${request}`),
      lost: (request, how) => storeUnavailable(`${request}: ${how}`),
    });
    const store: LatestStore = {
      tokenOf: server.tokenOf,
      read: (id) => process.call('read', () => server.read(id)),
      write: (id, record, revision) =>
        process.call(record.nonce > 0 ? 'renew' : `write ${record.state}`, () =>
          server.write(id, record, revision),
        ),
    };
    const pause = { untilMs: -1 };
    const work: Handler = async ({ data }, { latestKey: key = '', fencingToken = '', signal }) => {
      const version = Number(data.toString());
      const { takesMs = 0, fails = false } = plannedRuns.shift() ?? {};
      let isRunning = true;
      // A run does not count as live while its process is paused, because the process cannot notice that it lost its
      // lease. The fencing token protects against such runs.
      const isLive = () =>
        isRunning && process.alive() && pause.untilMs < clock.monotonic() && !signal.aborted;
      observeStart({ key, version, token: BigInt(fencingToken), isLive });
      await sleep(process.clock, takesMs);
      await process.call('handler', async () => void (fails || succeeded.add(`${key} ${version}`)));
      isRunning = false;
      return fails ? retry(new Error('planned failure')) : ack();
    };
    const stage = way.stage(store, {
      key: 'attribute:key',
      version: 'attribute:version',
      ...(schedule.format === 'tie' && { onTie: 'lastPublished' }),
      clock: process.clock,
    });
    return { process, pause, handler: compose(work, [stage]) };
  };

  const workers = Array.from({ length: PROCESSES }, startWorker);
  const workerAt = (index: number) => {
    const worker = workers[index % PROCESSES];
    return worker?.process.alive() ? worker : (workers[index % PROCESSES] = startWorker());
  };

  for (const [index, { key, version, atMs, process }] of schedule.deliveries.entries()) {
    const attributes = { key, version: FORMATS[schedule.format](version) };
    const message = aMessage(String(index), {
      text: String(version),
      attributes,
      publishTime: new Date(version),
    });
    const deliver = async (attempt: number): Promise<void> => {
      if (!unacknowledged.has(index)) return;
      const redeliver = () => void deliver(attempt + 1);
      const cancel = clock.after(ACK_DEADLINE_MS, redeliver);
      const worker = workerAt(process + attempt);
      await worker.process.awake();
      const outcome = await worker.handler(message, aContext(worker.process.clock));
      cancel();
      if (outcome.kind === 'ack') unacknowledged.delete(index);
      if (outcome.kind === 'retry') clock.after(REDELIVERY_MS, redeliver);
    };
    clock.after(atMs, () => void deliver(0));
  }
  for (const { process, atMs, forMs } of schedule.pauses) {
    clock.after(atMs, () => {
      const worker = workerAt(process);
      worker.pause.untilMs = Math.max(worker.pause.untilMs, clock.monotonic() + forMs);
      worker.process.pause(forMs);
    });
  }
  await clock.runToIdle(HORIZON_MS);

  check('every message is acknowledged', unacknowledged.size === 0, `left: ${[...unacknowledged].join()}`);
  for (const [key, deliveries] of Map.groupBy(schedule.deliveries, (delivery) => delivery.key)) {
    const final = `${key} ${Math.max(...deliveries.map(({ version }) => version))}`;
    check('the final version is delivered', succeeded.has(final), final);
  }
  return violations;
}
