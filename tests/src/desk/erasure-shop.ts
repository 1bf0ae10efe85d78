/** A local deployment with every place that keeps messages, its publishers, and a record of what arrives. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { Pool } from 'pg';
import { guarantees } from 'pubsub-guarantees/app';
import { type DevStack, startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';
import { folder } from '../../../emulator/src/stack/cli-fixture.ts';
import { markedBody } from '../../../examples/src/recipes/marker-search.ts';
import { firestoreOutbox } from '#shared/outbox/firestore/index.ts';
import { outboxSender } from '#shared/outbox/sender.ts';
import { firestorePayloads } from '#shared/payload/firestore/index.ts';

/** `stream` is the reader, followed by the `sequenceKey` if there is one. */
export type Delivery = Readonly<{ customer: number; name: string; stream: string }>;
type Body = Readonly<{ customer: number; name: string; bytes?: number }>;
type Attributes = Readonly<Record<string, string>>;

export type Shop = Readonly<{
  stack: DevStack;
  /** The runs of the last subscribers' handlers. */
  handled: readonly Delivery[];
  /** The names of the messages for which an inbox has committed its outgoing row. */
  committedByInbox: ReadonlySet<string>;
  /** Returns all messages so far that a plain subscription has got from the functions and outboxes, with repeats. */
  readPublished(): Promise<readonly Delivery[]>;
  publish(topic: string, body: Body, attributes?: Attributes): Promise<void>;
  /** Writes the stream's next outbox row: in Firestore for `invoices`, and in Postgres for `payments`. */
  commit(topic: 'invoices' | 'payments', body: Body, sequenceKey: string): Promise<void>;
  /** While they are blocked, Pub/Sub rejects the outboxes' topics, so their rows stay unpublished. */
  blockOutboxes(isBlocked: boolean): Promise<void>;
}>;

const CONFIG = `
project: my-shop
region: europe-west1
stores: { postgres: {} }
functions:
  events: { kind: pipeline, from: events, to: events-ready }
  reminders: { kind: delay, from: reminders, to: reminders-due }
  parcels: { kind: fifo, from: parcels, to: parcels-sorted }
  routes: { kind: fifo, from: parcels-sorted, to: parcels-routed }
  alarms: { kind: pipeline, from: alarms, to: reminders-due, store: postgres }
subscribers:
  billing: { topic: orders, inbox: true }
  charging: { topic: charges, inbox: true, store: postgres }
  events-ready: { topic: events-ready, inOrder: true }
  parcels-routed: { topic: parcels-routed, inOrder: true }
  invoices: { topic: invoices, inOrder: true }
  payments: { topic: payments, inOrder: true }
  reminders-due: { topic: reminders-due, once: true, orderingKeys: true }
topics: { invoices: {}, payments: {} }
subscriptions:
  events-ready-tap: { topic: events-ready }
  parcels-routed-tap: { topic: parcels-routed }
  invoices-tap: { topic: invoices }
  payments-tap: { topic: payments }
  reminders-due-tap: { topic: reminders-due }
`;
const LAST_TOPICS = ['events-ready', 'parcels-routed', 'invoices', 'payments', 'reminders-due'];

const dataOf = ({ customer, name, bytes }: Body): object => markedBody(customer, name, bytes);

function toDelivery(topic: string, text: string, { sequenceKey = '' }: Attributes = {}): Delivery {
  const { customer, name } = JSON.parse(text) as Body;
  return { customer, name, stream: `${topic} ${sequenceKey}`.trim() };
}

export async function startShop(t: TestContext): Promise<Shop> {
  const file = folder(t)('shop.yaml');
  writeFileSync(file, CONFIG);
  const stack = await startDevStack(loadConfig(file), { portBase: 0, log: () => {} });
  for (const name of stack.unsetVariables) delete process.env[name];
  Object.assign(process.env, stack.environment, { METADATA_SERVER_DETECTION: 'none' });
  const { control, project } = stack.addresses;
  const firestore = new Firestore({ projectId: project, databaseId: 'pubsub-guarantees' });
  const postgres = new Pool({ connectionString: stack.environment['DATABASE_URL'] });
  const log = { debug() {}, info() {}, warn() {}, error() {} };
  const apps = {
    invoices: guarantees({ firestore, log }),
    payments: guarantees({ firestore, postgres, log }),
  };
  const sender = outboxSender(firestoreOutbox(firestore), (work) => firestore.runTransaction(work), {
    payloads: firestorePayloads(firestore),
  });
  t.after(async () => {
    await Promise.all([apps.invoices.close(), apps.payments.close()]);
    await Promise.all([firestore.terminate(), postgres.end()]);
    await stack.close();
  });

  const handled: Delivery[] = [];
  const committedByInbox = new Set<string>();
  for (const topic of LAST_TOPICS)
    apps.invoices.subscribe(
      topic,
      (message) => void handled.push(toDelivery(topic, message.text(), message.attributes)),
    );
  apps.invoices.subscribe('billing', async (message, { transaction, afterCommit }) => {
    afterCommit(() => void committedByInbox.add(message.json<Body>().name));
    await apps.invoices.publish('invoices', message.json<object>(), { transaction, sequenceKey: 'inbox' });
  });
  apps.payments.subscribe('charging', async (message, { transaction, afterCommit }) => {
    afterCommit(() => void committedByInbox.add(message.json<Body>().name));
    await apps.payments.publish('payments', message.json<object>(), { transaction, sequenceKey: 'inbox' });
  });

  async function call<Result>(path: string, body: object, method = 'POST'): Promise<Result> {
    const response = await fetch(control + path, { method, body: JSON.stringify(body) });
    const text = await response.text();
    assert.ok(response.ok, `${path}: ${text}`);
    return JSON.parse(text || '{}') as Result;
  }
  const published: Delivery[] = [];
  async function pull(topic: string): Promise<void> {
    type Received = { ackId: string; message: { data: string; attributes?: Attributes } };
    const path = `/v1/projects/${project}/subscriptions/${topic}-tap`;
    const request = { maxMessages: 1_000, returnImmediately: true };
    const { receivedMessages = [] } = await call<{ receivedMessages?: Received[] }>(`${path}:pull`, request);
    if (receivedMessages.length === 0) return;
    for (const { message } of receivedMessages)
      published.push(toDelivery(topic, atob(message.data), message.attributes));
    await call(`${path}:acknowledge`, { ackIds: receivedMessages.map(({ ackId }) => ackId) });
    await pull(topic);
  }

  return {
    stack,
    handled,
    committedByInbox,
    async readPublished() {
      for (const topic of LAST_TOPICS) await pull(topic);
      return published;
    },
    async publish(topic, body, attributes) {
      const message = {
        data: btoa(JSON.stringify(dataOf(body))),
        attributes: { dedupId: `${body.name}-${body.customer}`, ...attributes },
      };
      await call(`/v1/projects/${project}/topics/${topic}:publish`, { messages: [message] });
    },
    async commit(topic, body, sequenceKey) {
      // Only the low-level outbox puts a large message in the payload store.
      if (topic === 'invoices') {
        const data = Buffer.from(JSON.stringify(dataOf(body)));
        await sender.send(`${topic}:${sequenceKey}`, {
          topic: `projects/${project}/topics/${topic}`,
          data,
          attributes: {},
        });
        return;
      }
      const app = apps.payments;
      await app.transaction(async (transaction) => {
        await app.publish(topic, dataOf(body), { transaction, sequenceKey });
      });
    },
    async blockOutboxes(isBlocked) {
      const action = { type: 'fail', code: 'PERMISSION_DENIED' };
      const rules = Object.keys(apps).map((topic) => ({
        service: 'pubsub',
        method: 'Publish',
        resource: `*/topics/${topic}`,
        action,
      }));
      await call('/faults', { rules }, isBlocked ? 'POST' : 'DELETE');
    },
  };
}
