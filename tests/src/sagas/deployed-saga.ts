/** Runs `app.saga` on virtual time, with a deployment's stages, receivers and backoff, and with stores in memory. */
import assert from 'node:assert/strict';
import type { Consumer } from '#shared/app/consumer.ts';
import type { Database } from '#shared/app/database.ts';
import { findOrchestrator, SagaConsumers } from '#shared/app/saga-consumers.ts';
import type { AppStepFor } from '#shared/app/saga-steps.ts';
import type { Services } from '#shared/app/services.ts';
import { readSettings } from '#shared/app/settings.ts';
import { Transactions } from '#shared/app/transactions.ts';
import { settleAlertEvent } from '#shared/core/alert-events.ts';
import { type LogFields, silent } from '#shared/core/log.ts';
import { defaultWaitMs } from '#shared/core/retry-budget.ts';
import { memoryInbox } from '#shared/inbox/memory.ts';
import { bytesInFlight } from '#shared/receive/bytes-in-flight.ts';
import type { Saga } from '#shared/sagas/definition.ts';
import { isEnded } from '#shared/sagas/instance.ts';
import { memorySagas, memoryStepRecords } from '#shared/sagas/memory/index.ts';
import { startProcess } from '#shared/testing/engine/process.ts';
import { pullBy, pushTo } from '../backlog/receivers.ts';
import { Broker } from '../combinations/broker.ts';
import { topologyOf } from '../combinations/cases.ts';
import { republisherProgram, simulatedRuntime } from '../combinations/programs.ts';
import { connect } from '../combinations/service.ts';
import { createWorld } from '../combinations/world.ts';

const MINUTE_MS = 60_000;

/** Starts one instance of `saga`, which must be named `order` and have its steps on the topic `steps`. */
export function deploySaga(
  saga: Saga<string>,
  steps: Readonly<Record<string, AppStepFor<unknown>>>,
  isPushed = false,
) {
  const world = createWorld(1);
  world.endFaults();
  const { clock, stores } = world;
  const startMs = clock.now();
  const minutes = (): number => (clock.now() - startMs) / MINUTE_MS;
  const topology = topologyOf({
    subscribers: {
      order: { topic: 'order', later: true },
      steps: { topic: 'steps', ...(isPushed && { later: true }) },
    },
  });
  const broker = new Broker(world, topology, false, defaultWaitMs);
  const process = startProcess(clock, {
    faultOf: () => ({ kind: 'none', beforeMs: 15 }),
    died() {},
    lost: () => new Error('lost'),
  });
  const instance = {
    name: 'worker',
    clock: process.clock,
    process,
    ...connect(world, broker, 'worker', process),
  };
  const service = isPushed ? { name: 'worker' } : undefined;
  const settings = readSettings({ PUBSUB_GUARANTEES: JSON.stringify({ ...topology.app, service }) }, {});

  /** The minute in which each event was first logged. */
  const events = new Map<unknown, number>();
  const note = (_text: string, fields?: LogFields): void => {
    settleAlertEvent(fields);
    if (!events.has(fields?.['event'])) events.set(fields?.['event'], minutes());
  };
  const runtime = simulatedRuntime(settings, instance, { info: note, warn: note, error: note });
  const republish = republisherProgram(topology.project, topology.republisher ?? assert.fail())(instance);
  stores.tasks.dispatchTo(
    ({ body, scheduleTimeMs: etaMs }, retryCount) => republish({ body, etaMs, retryCount }),
    0,
  );
  const deadLetters: string[] = [];
  broker.watch((topic) => void (topic.endsWith('dead-letters') && deadLetters.push(topic)));

  const inbox = memoryInbox({ clock });
  const [sagas, records] = [memorySagas(inbox, { clock }), memoryStepRecords(inbox)];
  const database = {
    inbox: (transactionMs: number) => ({ ...inbox, transactionMs }),
    stepRecords: () => records,
    join: (tx: object, work: (transaction: object) => Promise<unknown>) => work(tx).then(() => []),
  } as unknown as Database;
  Object.assign(runtime.stores, {
    inbox: () => inbox,
    outbox: () => inbox.outbox,
    sagas: () => sagas,
    stepRecords: () => records,
    client: () => ({}),
  });
  const serve = (consumer: Consumer): void => {
    const budget = bytesInFlight({ limit: 100_000_000, clock, log: silent, capability: 'delivery' });
    const receive = isPushed ? pushTo(runtime, consumer, budget) : pullBy(runtime, consumer);
    const { subscription, returnSubscription = subscription } = consumer.subscriber;
    for (const name of [subscription, returnSubscription])
      broker.subscribe(name, async (message) => ((await receive(message)) === 'ack' ? 'ack' : 'nack'));
  };
  const jobs = { write: () => Promise.reject(new Error('The simulation has no jobs.')), wake() {} };
  const services: Services = runtime;
  Object.assign(runtime, {
    transactions: new Transactions({ ...services, jobs, openDatabase: () => database }),
    start: (consumers: readonly Consumer[]) => consumers.forEach(serve),
  });
  const orchestrator = findOrchestrator(settings, 'order');
  new SagaConsumers(runtime).start(orchestrator, [saga], steps);
  broker.publish(saga.start('order-1', 'order-1', { topic: orchestrator.topic }), 'publisher');

  return {
    events,
    deadLetters,
    minutes,
    backlog: (): number => broker.backlog,
    pass: (count: number): Promise<void> => clock.advance(count * MINUTE_MS),
    /** Returns the instance's state when it has ended, or in the minute `lastMinute`. */
    async runUntil(lastMinute: number): Promise<string | undefined> {
      while (minutes() < lastMinute && !sagas.instances().some(isEnded)) await clock.advance(MINUTE_MS);
      return sagas.instances()[0]?.state;
    },
  };
}
