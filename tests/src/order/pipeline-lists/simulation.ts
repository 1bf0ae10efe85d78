/** Runs the handler of the `pipeline` function on a backlog, in virtual time, while its processes crash and calls fail. */
import fc from 'fast-check';
import { storeUnavailable, TransientError } from '#shared/core/errors.ts';
import { silent as log } from '#shared/core/log.ts';
import type { Attributes, Message, OutgoingMessage } from '#shared/core/message.ts';
import type { ClaimStore } from '#shared/dedup/claim-store.ts';
import { documentClaims } from '#shared/dedup/document-claims.ts';
import { memoryDocuments } from '#shared/dedup/memory.ts';
import { through } from '#shared/fixtures/simulated-port.ts';
import { memoryStreams } from '#shared/order/memory.ts';
import { deliver } from '#shared/receive/index.ts';
import { memoryLedger } from '#shared/schedules/memory.ts';
import { memoryTasks } from '#shared/tasks/memory.ts';
import { type Fault, faultsByCall } from '#shared/testing/engine/faults.ts';
import { startProcess } from '#shared/testing/engine/process.ts';
import { virtualClock } from '#shared/testing/virtual-clock.ts';
import { readConfig } from '../../../../functions/src/config/index.ts';
import { createPipeline } from '../../../../functions/src/pipelines.ts';
import { withRival } from '../backlog.ts';
import type { PublishBatch } from '../checking-topic.ts';
import { ENVIRONMENT, findViolations, streamOf, type Violation } from './traffic.ts';

export type Schedule = Readonly<{
  length: number;
  /** `{ 'publish 2': fault }` affects the second Publish request. */
  faults: Readonly<Record<string, Fault>>;
  /** Another process writes to the stream, so that a long backlog gets an extended batch. */
  hasRival?: boolean;
}>;

/** The parts that a mutant replaces. */
export type Way = Readonly<{
  claims?(store: ClaimStore): ClaimStore;
  publishBatch?(send: PublishBatch): PublishBatch;
  createPipeline?: typeof createPipeline;
}>;

const SOURCE = 'in-sub';
const STEP_MS = 10_000;
const TIME_LIMIT_MS = 3_600_000;

const failures: readonly Fault[] = [
  { kind: 'refused' },
  { kind: 'reply lost' },
  { kind: 'crash', when: 'before' },
  { kind: 'crash', when: 'after' },
];
/** A late publish is out of order in any forwarder, so only store calls are late. */
const storeFault: fc.Arbitrary<Fault> = fc.oneof(
  fc.constantFrom(...failures, { kind: 'repeated' }),
  fc.record({ kind: fc.constantFrom('delayed', 'late copy'), byMs: fc.integer({ min: 1, max: 150_000 }) }),
);
const callOf = (...requests: readonly string[]): fc.Arbitrary<string> =>
  fc.tuple(fc.constantFrom(...requests), fc.integer({ min: 1, max: 4 })).map((parts) => parts.join(' '));

export const schedules: fc.Arbitrary<Schedule> = fc.record({
  length: fc.constant(130),
  faults: fc
    .array(
      fc.oneof(fc.tuple(callOf('publish'), fc.constantFrom(...failures)), {
        weight: 3,
        arbitrary: fc.tuple(callOf('claim', 'done', 'done', 'read', 'release'), storeFault),
      }),
      { minLength: 1, maxLength: 3 },
    )
    .map(Object.fromEntries),
});

export async function play(way: Way, { length, faults, hasRival }: Schedule): Promise<Violation[]> {
  const clock = virtualClock();
  const config = readConfig(ENVIRONMENT, 'pipeline');
  const { consumer } = config;
  const [documents, streams] = [memoryDocuments({ clock }), memoryStreams({ clock })];
  const faultOf = faultsByCall(faults);
  const forwarded: Attributes[] = [];

  const startInstance = async () => {
    const process = startProcess(clock, {
      faultOf,
      lost: (request, description) =>
        request === 'publish'
          ? new TransientError('PUBLISH_TIMEOUT', description)
          : storeUnavailable(description),
    });
    const send: PublishBatch = (messages) =>
      process.call('publish', async () =>
        messages.map(({ attributes }) => String(forwarded.push(attributes))),
      );
    const faultyDocuments = through(process.call, documents, {
      create: (_key, { kind }) => kind,
      update: (_key, _revision, { kind }) => kind,
      writeAll: ([first]) => String(first?.kind),
      read: 'read',
      remove: 'release',
    });
    const claims = documentClaims(faultyDocuments, process.clock, 5_000);
    const pipeline = await (way.createPipeline ?? createPipeline)(config, {
      clock: process.clock,
      log,
      publisher: {
        publish: async (message: OutgoingMessage) => (await send([message])).join(),
        publishBatch: way.publishBatch?.(send) ?? send,
      },
      claims: way.claims?.(claims) ?? claims,
      streams: through(process.call, hasRival ? { ...streams, ...withRival(streams) } : streams, {
        read: 'stream',
        commit: 'stream',
        transact: 'stream',
      }),
      tasks: memoryTasks({ clock }),
      ledger: memoryLedger({ clock }),
      payloads: undefined,
      subscriptionWindows: async () => undefined,
    });
    const inFlight = new Set<Message>();
    return {
      alive: process.alive,
      async deliver(message: Message): Promise<void> {
        if (inFlight.has(message)) return;
        inFlight.add(message);
        const options = {
          consumer,
          source: SOURCE,
          clock: process.clock,
          log,
          handlerTimeout: config.timeout,
        };
        if ((await deliver(pipeline.handler, message, options)).kind === 'ack') unacked.delete(message);
        inFlight.delete(message);
      },
      sweep() {
        const { signal } = new AbortController();
        const context = { consumer, now: clock.now, deadline: clock.monotonic() + 60_000, signal, log };
        void pipeline.sweeps.order?.(context).catch(() => undefined);
      },
    };
  };

  const messages = streamOf(length).map(
    (content, index): Message => ({
      ...content,
      id: String(index + 1),
      publishTime: new Date(clock.now()),
    }),
  );
  const unacked = new Set(messages);
  let instance = await startInstance();
  // The first message comes last, so that all others are held.
  await clock.until(Promise.all(messages.slice(1).map((message) => instance.deliver(message))));
  const isDrained = (): boolean =>
    unacked.size === 0 && streams.stateOf({ consumer, source: SOURCE, key: 'k' })?.last === length;
  while (!isDrained() && clock.monotonic() < TIME_LIMIT_MS) {
    if (!instance.alive()) instance = await startInstance();
    for (const message of unacked) void instance.deliver(message);
    await clock.advance(STEP_MS);
    if (instance.alive()) instance.sweep();
  }
  return findViolations(length, forwarded);
}
