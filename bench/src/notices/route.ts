/**
 * Deploys one consumer of reminders from a config file, with its real stages and receiver, the real republisher and
 * Desk's worker. Pub/Sub and Cloud Tasks back off as deployed.
 */
import type { Subscription, Topology } from '../../../deploy/src/config/index.ts';
import { findSubscriber, readSettings } from '../../../shared/src/app/settings.ts';
import { type AppHandler, subscriberConsumer } from '../../../shared/src/app/subscribe.ts';
import { exponentialBackoffMs } from '../../../shared/src/async/backoff.ts';
import { Slots } from '../../../shared/src/async/slots.ts';
import { sleep } from '../../../shared/src/core/clock.ts';
import { storeUnavailable } from '../../../shared/src/core/errors.ts';
import { silent as log } from '../../../shared/src/core/log.ts';
import type { Attributes, Message } from '../../../shared/src/core/message.ts';
import { ack } from '../../../shared/src/core/outcome.ts';
import { bytesInFlight } from '../../../shared/src/receive/bytes-in-flight.ts';
import { settle } from '../../../shared/src/receive/settle.ts';
import { startProcess } from '../../../shared/src/testing/engine/process.ts';
import { randomFrom } from '../../../shared/src/testing/engine/random.ts';
import { pullBy, pushTo, type Receive } from '../../../tests/src/backlog/receivers.ts';
import { Broker } from '../../../tests/src/combinations/broker.ts';
import { topologyOf } from '../../../tests/src/combinations/cases.ts';
import {
  functionProgram,
  republisherProgram,
  simulatedRuntime,
} from '../../../tests/src/combinations/programs.ts';
import { connect, type Instance } from '../../../tests/src/combinations/service.ts';
import { createWorld, type World } from '../../../tests/src/combinations/world.ts';
import { ratedQueue } from '../due-burst/rated-queue.ts';
import { LATENCY_MS } from '../overload/limited-store.ts';
import { fullScale } from '../overload/scale.ts';
import { deployWorker } from './worker.ts';

export const ROUTES = ['delay', 'pipeline', 'pulled', 'pushed'] as const;
export type Route = (typeof ROUTES)[number];

/** A message with this text is no reminder. It occupies the consumer for `WORK_MS`. */
export const WORK = 'work';
export const WORK_MS = 5_000;

export type Deployment = Pick<World, 'clock' | 'random'> &
  Readonly<{
    /** The reminders that have reached the handler or the target topic, with the milliseconds since the start. */
    arrivals: readonly Readonly<{ text: string; atMs: number }>[];
    publish(text: string, attributes?: Attributes): void;
    /** After `consumer`, the next call starts instances that remember nothing. */
    setOutage(outage: 'consumer' | 'firestore' | undefined): Promise<void>;
  }>;

const CONSUMER = 'reader';
const INSTANCES = 3;
/** The defaults of terraform/modules/guarantee. */
const RETRY_POLICY = { minMs: 10_000, maxMs: 600_000 };
/** After a nack, the worker's whole subscription pauses for the longest push backoff that Google documents. */
const PUSH_BACKOFF_MS = { min: 30_000, max: 60_000 };

const fileOf = (route: Route): object =>
  route === 'delay' || route === 'pipeline'
    ? { functions: { [CONSUMER]: { kind: route, from: 'source', to: 'due' } } }
    : { subscribers: { [CONSUMER]: { topic: 'source', later: true, once: true } } };

/** `openDeliveries` limits each of the consumer's subscriptions. Without `hasNotices`, no change reaches the worker. */
export async function deployRoute(
  route: Route,
  {
    seed,
    openDeliveries,
    hasNotices,
  }: Readonly<{ seed: number; openDeliveries: number; hasNotices: boolean }>,
): Promise<Deployment> {
  const topology = topologyOf(fileOf(route));
  const world = createWorld(seed);
  world.endFaults();
  const { clock, random } = world;
  const broker = new Broker(world, topology, false, (attempt) => exponentialBackoffMs(attempt, RETRY_POLICY));
  const queue = ratedQueue(clock, fullScale(random), (task) => republish(task));
  const arrivals: { text: string; atMs: number }[] = [];
  const arrive = (text: string): void =>
    void (text === WORK || arrivals.push({ text, atMs: clock.monotonic() }));
  broker.watch((topic, { data }) => topic === 'due' && arrive(data.toString()));
  let outage: Parameters<Deployment['setOutage']>[0];
  let restarted = Promise.withResolvers<void>();

  const startClients = (): Instance & Readonly<{ died: Promise<'nack'> }> => {
    const { promise: died, resolve } = Promise.withResolvers<'nack'>();
    const process = startProcess(clock, {
      faultOf: (request) =>
        outage === 'firestore' && request !== 'publish'
          ? { kind: 'refused' }
          : { kind: 'none', beforeMs: LATENCY_MS },
      died: () => resolve('nack'),
      lost: (request) => storeUnavailable(`Firestore is down (${request}).`),
    });
    const clients = connect(world, broker, CONSUMER, process);
    const tasks = { ...clients.tasks, create: queue.create };
    return { ...clients, name: CONSUMER, clock: process.clock, process, died, tasks };
  };
  const startInstances = () =>
    Promise.all(
      Array.from({ length: INSTANCES }, startClients).map(async (clients) => ({
        ...clients,
        receive: await startConsumer(route, topology, clients, arrive),
      })),
    );
  let instances = await startInstances();
  if (topology.republisher === undefined) throw new Error('The route has no republisher.');
  const republish = republisherProgram(topology.project, topology.republisher)(startClients());

  for (const { name } of topology.subscriptions.filter((each) => !each.name.endsWith('-dead-letters'))) {
    const slots = new Slots(openDeliveries);
    const deliver = async (message: Message): Promise<'ack' | 'nack'> => {
      // A pushed message is refused while the consumer is down. A pulled message waits in its subscription.
      if (outage === 'consumer' && route !== 'pulled') return 'nack';
      if (outage === 'consumer') await restarted.promise;
      if (message.data.toString() === WORK) await sleep(clock, WORK_MS);
      const { receive, died } = random.pick(instances);
      return (await Promise.race([receive(message), died])) === 'ack' ? 'ack' : 'nack';
    };
    broker.subscribe(name, async (message) => {
      if (!slots.tryTake()) await slots.wait();
      return deliver(message).finally(() => slots.free());
    });
  }
  // With its own random numbers, the worker leaves the consumer's latencies the same as in a run without notices.
  const workerWorld = { ...world, random: randomFrom(-seed) };
  for (const changes of hasNotices ? topology.changeSubscriptions : [])
    subscribeWorker(workerWorld, topology, broker, changes, startClients());

  return {
    clock,
    random,
    arrivals,
    publish: (text, attributes = {}) =>
      void broker.publish({ topic: 'source', data: Buffer.from(text), attributes }, 'publisher'),
    async setOutage(next) {
      if (outage === 'consumer') instances = await startInstances();
      outage = next;
      restarted.resolve();
      restarted = Promise.withResolvers();
      if (next === 'consumer') for (const { process } of instances) process.crash();
    },
  };
}

async function startConsumer(
  route: Route,
  { functions: [derived], app }: Topology,
  clients: Instance,
  handle: (text: string) => void,
): Promise<Receive> {
  if (derived !== undefined) {
    const deliver = await functionProgram(derived)(clients);
    return async (message) => settle(await deliver(message));
  }
  const service = route === 'pushed' ? { name: 'worker' } : undefined;
  const settings = readSettings({ PUBSUB_GUARANTEES: JSON.stringify({ ...app, service }) }, {});
  const runtime = simulatedRuntime(settings, clients);
  const subscriber = findSubscriber(settings, CONSUMER);
  const handler: AppHandler = (message) => handle(message.text());
  const consumer = subscriberConsumer(runtime, subscriber, handler, {});
  for (const sweep of consumer.sweeps) runtime.background.repeat(sweep);
  const budget = bytesInFlight({ limit: 100_000_000, clock: clients.clock, log, capability: 'delivery' });
  return service ? pushTo(runtime, consumer, budget) : pullBy(runtime, consumer);
}

/** The subscription has a broker of its own, because its retry policy differs. */
function subscribeWorker(
  world: World,
  topology: Topology,
  broker: Broker,
  changes: Subscription & Readonly<{ source: string }>,
  { ledger }: Instance,
): void {
  const { clock, random } = world;
  const backoffMs = (changes.retry?.maximumBackoffSeconds ?? 0) * 1_000;
  const ownBroker = new Broker(world, { ...topology, subscriptions: [changes] }, false, () => backoffMs);
  broker.watch((topic, { data, attributes }) => void ownBroker.publish({ topic, data, attributes }, 'copy'));
  const worker = deployWorker({
    clock,
    scale: fullScale(random),
    ledger,
    consumer: CONSUMER,
    source: `projects/${topology.project}/subscriptions/${changes.source}`,
    keepDeadLetter: async () => ack(),
  });
  let pausedUntilMs = 0;
  const pauseMs = (): number => pausedUntilMs - clock.monotonic();
  ownBroker.subscribe(changes.name, async (message) => {
    while (pauseMs() > 0) await sleep(clock, pauseMs() + random.upTo(2_000));
    if ((await worker.push(message)).status < 300) return 'ack';
    const { min, max } = PUSH_BACKOFF_MS;
    if (pauseMs() <= 0) pausedUntilMs = clock.monotonic() + min + random.upTo(max - min);
    return 'nack';
  });
}
