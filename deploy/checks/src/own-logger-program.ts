/**
 * Passes the logger that its argument names to each entry point, and causes events there. Both output streams get the
 * line `STEP NAME` before each step.
 */
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { PubSub } from '@google-cloud/pubsub';
import pg from 'pg';
import { pino } from 'pino';
import {
  ack,
  contextFor,
  guarded,
  type Handler,
  type Log,
  type LogFields,
  PermanentError,
  silent,
} from 'pubsub-guarantees';
import { guarantees } from 'pubsub-guarantees/app';
import { inbox } from 'pubsub-guarantees/dedup';
import { jobs, worker } from 'pubsub-guarantees/jobs';
import { orderedDelivery } from 'pubsub-guarantees/order';
import { outbox, relay } from 'pubsub-guarantees/outbox';
import { postgresOutbox } from 'pubsub-guarantees/outbox/postgres';
import { cloudEventHandler, deliver, httpEndpoint } from 'pubsub-guarantees/receive';
import { receive } from 'pubsub-guarantees/receive/pubsub';
import { defineSaga, orchestrator } from 'pubsub-guarantees/sagas';
import {
  memoryInbox,
  memoryOutbox,
  memorySagas,
  memoryStreams,
  virtualClock,
} from 'pubsub-guarantees/testing';
import winston from 'winston';

type MemoryJobs = Parameters<typeof jobs>[0] & {
  transact(work: (tx: never) => Promise<unknown>): Promise<unknown>;
};
/** It is not public, and the library's sources are not part of this workspace. */
const { memoryJobs } = (await import(
  new URL('../../../shared/src/jobs/memory/index.ts', import.meta.url).href
)) as {
  memoryJobs: (options: object) => MemoryJobs;
};

const [loggerName = '', events = ''] = process.argv.slice(2);
const EMAIL = 'ada@example.com';
const PRIVATE_FIELDS = ['error', 'stack_trace', 'email'];

const LOGGERS: Readonly<Record<string, () => Log>> = {
  console: () => console,
  silent: () => silent,
  pino: () => pino() as Log,
  winston: () => winston.createLogger({ transports: [new winston.transports.Console()] }),
  'redacting pino'() {
    const logger = pino({ redact: [...PRIVATE_FIELDS, 'msg'] });
    const writerFor = (level: 'info' | 'warn' | 'error') => (text: string, fields?: LogFields) =>
      logger[level]({ ...fields }, text);
    return { info: writerFor('info'), warn: writerFor('warn'), error: writerFor('error') };
  },
  'redacting winston'() {
    const redacted = Object.fromEntries([...PRIVATE_FIELDS, 'message'].map((name) => [name, '[Redacted]']));
    const redact = winston.format((line) => Object.assign(line, redacted));
    // Nested fields match no alert.
    const format = winston.format.combine(redact(), winston.format.metadata(), winston.format.json());
    return winston.createLogger({ format, transports: [new winston.transports.Console()] });
  },
};
const log = LOGGERS[loggerName]?.() ?? assert.fail(`There is no logger "${loggerName}".`);
const clock = virtualClock();
const failure = () => new PermanentError('NO_ACCOUNT', `No account has the address ${EMAIL}.`);
const publisher = { publish: async () => '1' };
const subscription = 'projects/demo-project/subscriptions/plain';
const options = { consumer: 'ledger', handlerTimeout: '60s', log } as const;
const outgoing = { topic: 'projects/demo-project/topics/plain', data: Buffer.from('{}'), attributes: {} };
const pushBody = {
  subscription,
  message: { messageId: '1', data: 'e30=', publishTime: new Date().toISOString() },
};
const messageWith = (id: string, attributes: Record<string, string> = {}) => ({
  id,
  data: Buffer.from('{}'),
  attributes: { dedupId: id, ...attributes },
  publishTime: new Date(clock.now()),
  subscription,
});

/** Logs each event three times, as the stages around a handler would. */
function logEveryEvent(contextLog: Log): void {
  for (const event of `${events},${events},${events}`.split(','))
    contextLog.error(`About ${EMAIL}.`, { event, consumer: 'plain', email: EMAIL });
}
let onHandled = (): void => {};
const nextHandled = () => new Promise<void>((resolve) => (onHandled = resolve));
const loggingHandler: Handler = async (_message, context) => {
  logEveryEvent(context.log);
  onHandled();
  return ack();
};

const STEPS: Readonly<Record<string, () => Promise<unknown>>> = {
  async 'app.subscribe'() {
    const [app, handled] = [guarantees({ log }), nextHandled()];
    app.subscribe('plain', (message, context) => loggingHandler(message, context));
    await Promise.all([app.publish('plain', {}), handled]);
    await app.close();
  },
  async 'app with inOrder'() {
    const [app, handled] = [guarantees({ log }), nextHandled()];
    app.subscribe('ledger', (message) => {
      if (message.json() === 'good') return;
      onHandled();
      throw failure();
    });
    await app.publish('entries', 'good', { sequenceKey: `good ${loggerName}`, sequence: 1 });
    await Promise.all([app.publish('entries', 'bad', { sequenceKey: loggerName, sequence: 1 }), handled]);
    await app.close();
  },
  async 'app with a failing subscriber'() {
    const [app, handled] = [guarantees({ log }), nextHandled()];
    app.subscribe('failing', () => {
      onHandled();
      throw new Error(EMAIL);
    });
    await Promise.all([app.publish('failing', {}), handled]);
    await app.close();
  },
  async 'app without a transaction'() {
    const app = guarantees({ log });
    await app.publish('plain', {}, { transaction: {} as never }).catch(() => {});
    await app.close();
  },
  async receive() {
    const [pubsub, handled] = [new PubSub({ projectId: 'demo-project' }), nextHandled()];
    const receiver = receive(pubsub.subscription(subscription), loggingHandler, options);
    await Promise.all([pubsub.topic('plain').publishMessage({ json: {} }), handled]);
    await receiver.close();
    await pubsub.close();
  },
  deliver: () => deliver(loggingHandler, messageWith('1'), options),
  httpEndpoint: () =>
    httpEndpoint(
      loggingHandler,
      options,
    )({ method: 'POST', headers: {}, rawBody: Buffer.from(JSON.stringify(pushBody)) }),
  cloudEventHandler: () =>
    cloudEventHandler(
      loggingHandler,
      options,
    )({
      id: '1',
      type: 'google.cloud.pubsub.topic.v1.messagePublished',
      source: '//pubsub.googleapis.com/projects/demo-project/topics/plain',
      data: pushBody,
    } as never),
  contextFor: async () => logEveryEvent(contextFor(clock, { consumer: 'ledger', log }).log),
  guarded() {
    const inOrder = orderedDelivery(memoryStreams({ clock }), { clock }).middleware;
    const handler = guarded(() => Promise.reject(failure()), { publisher, deadLetterTopic: 'dead', inOrder });
    const message = messageWith('1', { sequenceKey: 'account', sequence: '1' });
    return clock.until(deliver(handler, message, { ...options, clock }));
  },
  async 'sweep with its own context'() {
    const streams = orderedDelivery(memoryStreams({ clock }), { clock });
    const handler = streams.middleware(loggingHandler);
    const context = contextFor(clock, { consumer: 'ledger' });
    await clock.until(handler(messageWith('2', { sequenceKey: 'account', sequence: '2' }), context));
    await clock.advance(3_600_000);
    await clock.until(streams.sweep(loggingHandler)({ ...contextFor(clock, { consumer: 'ledger' }), log }));
  },
  async worker() {
    const [store, handled] = [memoryJobs({ clock }), nextHandled()];
    await store.transact((tx) => jobs(store).enqueue(tx, [{ role: 'mail', kind: 'send', payload: {} }]));
    const send = (): never => {
      onHandled();
      throw failure();
    };
    const running = worker(store, { mail: { runTimeout: '5m', handle: { send } } }, { clock, log });
    await clock.until(handled);
    await clock.until(running.stop());
  },
  async saga() {
    const store = memoryInbox({ clock });
    const trip = defineSaga('trip', { version: 1 }).retriable('letter', { topic: 'letters', do: () => ({}) });
    const handler = inbox(store, { clock, publisher })(
      orchestrator(memorySagas(store, { clock }), [trip], { topic: 'saga' }),
    );
    const refusal = {
      sagaAction: 'do',
      sagaStep: 'letter',
      sagaAttempt: '1',
      sagaOutcome: 'refused',
      sagaCode: 'NO',
    };
    for (const attributes of [{ sagaAction: 'start' }, refusal]) {
      const message = messageWith(attributes.sagaAction, { saga: 'trip', sagaId: 't1', ...attributes });
      await clock.until(deliver(handler, message, { ...options, clock }));
    }
  },
  async relay() {
    const store = memoryOutbox({ clock });
    await store.transact(async (tx) => (await outbox(store, { clock }).reserve(tx, {})).add(outgoing));
    const failingPublisher = { publish: () => Promise.reject(failure()) };
    await clock.until(
      relay(store, failingPublisher, { clock, log }).sweep({ signal: new AbortController().signal }),
    );
  },
  async postgresOutbox() {
    // Neither of them connects: the pool is not used, and the client has been closed.
    const [pool, client] = [new pg.Pool(), new pg.Client()];
    await client.end();
    const store = postgresOutbox(pool, { projectId: 'demo-project', log });
    await outbox(store)
      .send(client, outgoing)
      .catch(() => {});
  },
};

mock.timers.enable({ apis: ['Date'], now: Date.now() });
for (const [name, step] of Object.entries(STEPS)) {
  for (const stream of [process.stdout, process.stderr]) stream.write(`STEP ${name}\n`);
  await step();
  // The next step must not depend on this step's line for the same event.
  mock.timers.tick(60_000);
}
