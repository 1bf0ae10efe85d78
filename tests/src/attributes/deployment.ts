/** One consumer of any kind on virtual time, with its broker, stores and republisher. */
import type { Topology } from '../../../deploy/src/config/index.ts';
import type { Consumer } from '#shared/app/consumer.ts';
import { findOrchestrator, SagaConsumers } from '#shared/app/saga-consumers.ts';
import { readSettings } from '#shared/app/settings.ts';
import type { Handler } from '#shared/core/handler.ts';
import { silent } from '#shared/core/log.ts';
import type { Attributes, Message } from '#shared/core/message.ts';
import { ack } from '#shared/core/outcome.ts';
import { dedup } from '#shared/dedup/dedup.ts';
import { delay } from '#shared/delay/delay.ts';
import { guarded } from '#shared/guarded.ts';
import { orderedDelivery } from '#shared/order/in-order.ts';
import { deliver } from '#shared/receive/deliver.ts';
import { settle } from '#shared/receive/settle.ts';
import { defineSaga } from '#shared/sagas/definition.ts';
import { startProcess } from '#shared/testing/engine/process.ts';
import { memoryInbox, memorySagas } from '#shared/testing/index.ts';
import { Broker } from '../combinations/broker.ts';
import { topologyOf } from '../combinations/cases.ts';
import { describe, startDesk } from '../combinations/operator.ts';
import {
  functionProgram,
  type Receiver,
  republisherProgram,
  simulatedRuntime,
  subscriberProgram,
} from '../combinations/programs.ts';
import { connect, type Instance } from '../combinations/service.ts';
import { createWorld } from '../combinations/world.ts';

/** `entry` is in the config file. `guarded` gets the middleware of its `once`, `later` and `inOrder`. */
export type Setup = Readonly<{
  kind: 'function' | 'subscriber' | 'guarded' | 'orchestrator';
  entry: Readonly<Record<string, unknown>>;
}>;

type Run = Readonly<{ text: string; atMs: number }>;
type DeadLetter = Readonly<{ text: string; reason: string; error: string }>;

const NAME = 'reader';
/** The first command of an instance stands for the run of its start message. */
const SAGA = defineSaga<unknown>(NAME, { version: 1 }).pivot('step', { topic: 'target', do: (data) => data });

const isSaga = ({ kind, entry }: Setup): boolean => kind === 'orchestrator' || entry['kind'] === 'saga';

function topologyFor(setup: Setup): Topology {
  const route = isSaga(setup) ? { steps: ['target'], module: 'sagas.ts' } : { to: 'target' };
  const section =
    setup.kind === 'function'
      ? { functions: { [NAME]: { from: 'source', ...route, ...setup.entry } } }
      : { subscribers: { [NAME]: { topic: 'source', ...setup.entry } } };
  return topologyOf({ desk: true, topics: { target: {} }, ...section });
}

/** Desk reads the description of `repaired`, with which `redeploy` replaces the consumer. */
export async function deploy(setup: Setup, repaired: Setup = setup) {
  const world = createWorld(1);
  world.endFaults();
  const { clock } = world;
  const topology = topologyFor(repaired);
  const broker = new Broker(world, topology, false);
  const process = startProcess(clock, { faultOf: () => undefined, died() {}, lost: () => new Error('lost') });
  const instance = { name: NAME, clock: process.clock, process, ...connect(world, broker, NAME, process) };
  const seen = { runs: [] as Run[], deadLetters: [] as DeadLetter[], deliveries: 0 };
  const textOf = ({ data }: Message): string => JSON.parse(data.toString()) as string;
  const run = (message: Message): void =>
    void seen.runs.push({ text: textOf(message), atMs: clock.monotonic() });
  broker.watch((topic, message) => {
    const {
      deadLetterReason: reason = '',
      deadLetterError: error = '',
      sagaAttempt = '1',
    } = message.attributes;
    if (topic === 'target' && sagaAttempt === '1') run(message);
    if (topic.endsWith('-dead-letters')) seen.deadLetters.push({ text: textOf(message), reason, error });
  });
  if (topology.republisher) {
    const republish = republisherProgram(topology.project, topology.republisher)(instance);
    world.stores.tasks.dispatchTo(async ({ body, scheduleTimeMs: etaMs }, retryCount) =>
      republish({ body, etaMs, retryCount }),
    );
  }
  async function start(chosen: Setup): Promise<void> {
    const receive = await startConsumer(chosen, instance, run);
    for (const name of [NAME, `${NAME}-push`, `${NAME}-return`])
      broker.subscribe(name, async (message) => ((seen.deliveries += 1), settle(await receive(message))));
  }
  await start(setup);
  return {
    clock,
    seen,
    redeploy: () => start(repaired),
    retryDeadLetters: startDesk(world, broker, describe(topology)),
    /** The copies of a message have the same `text`. */
    publish: (
      text: string,
      attributes: Attributes,
      more: Readonly<{ topic?: string; orderingKey?: string }> = {},
    ): void => {
      const sagaStart = isSaga(setup) && { saga: NAME, sagaId: text, sagaAction: 'start' };
      const data = Buffer.from(JSON.stringify(text));
      broker.publish(
        { topic: 'source', data, attributes: { ...attributes, ...sagaStart }, ...more },
        'publisher',
      );
    },
  };
}

async function startConsumer(
  setup: Setup,
  instance: Instance,
  run: (message: Message) => void,
): Promise<Receiver> {
  const topology = topologyFor(setup);
  const { clock, publisher } = instance;
  const inbox = memoryInbox({ clock });
  const sagas = { definitions: [SAGA], inbox, store: memorySagas(inbox, { clock }) };
  const receiverOf =
    (handler: Handler): Receiver =>
    (message) =>
      deliver(handler, message, { consumer: NAME, source: NAME, clock, log: silent, handlerTimeout: '60s' });
  const [derivedFunction] = topology.functions;
  if (derivedFunction !== undefined)
    return functionProgram(derivedFunction)({ ...instance, sagas } as Instance);
  if (setup.kind === 'subscriber') return subscriberProgram(topology, NAME, false)(instance, run);
  if (setup.kind === 'guarded') {
    const { once, later, inOrder } = setup.entry;
    const topic = `projects/${topology.project}/topics/${NAME}-return`;
    return receiverOf(
      guarded(async (message) => (run(message), ack()), {
        publisher,
        deadLetterTopic: `${NAME}-dead-letters`,
        ...(once === true && { once: dedup(instance.claims, { clock }) }),
        ...(later === true && { later: delay(instance.tasks, { clock, topic, ledger: instance.ledger }) }),
        ...(inOrder === true && { inOrder: orderedDelivery(instance.streams, { clock }).middleware }),
      }),
    );
  }
  const settings = readSettings({ PUBSUB_GUARANTEES: JSON.stringify(topology.app) }, {});
  const runtime = simulatedRuntime(settings, instance);
  const stores = Object.assign(runtime.stores, { sagas: () => sagas.store, inbox: () => inbox });
  const started = Promise.withResolvers<Handler>();
  const start = ([{ handler }]: readonly [Consumer]): void => started.resolve(handler);
  new SagaConsumers(Object.assign(runtime, { stores, start })).start(
    findOrchestrator(settings, NAME),
    [SAGA],
    {},
  );
  return receiverOf(await started.promise);
}
