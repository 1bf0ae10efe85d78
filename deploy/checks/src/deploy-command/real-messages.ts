/** A Pub/Sub emulator with the topic `orders`, which shows whether a subscription's replacement loses a message. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import type { TestContext } from 'node:test';
import { startPubsub, systemClock } from '../../../../emulator/src/index.ts';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';

export const P = 'projects/demo-project';
export const ORDERS = `${P}/topics/orders`;

type Received = Readonly<{ ackId: string; message: Readonly<{ data: string }> }>;

export type RealMessages = Readonly<{
  endpoint: string;
  google: GoogleProject;
  /** Publishes one message for each of `FILTERS`. No other of these filters accepts it. */
  publish(): Promise<void>;
  /** Call this while the first subscription still delivers. Nobody expects the messages that it has rejected. */
  forgetRejected(): void;
  /** Asserts that the subscription has `filter`, delivers each message that it accepts once, and has left no snapshot. */
  assertAllArrive(id: string, filter: string): Promise<void>;
}>;

export const FILTERS = {
  first: 'attributes:eu',
  edited: 'attributes:paid',
  third: 'attributes:gift',
} as const;

/** The subscription `id` starts with the first filter, a backlog and `settings`. */
export async function realMessages(t: TestContext, id: string, settings: object = {}): Promise<RealMessages> {
  const pubsub = await startPubsub({ clock: systemClock() });
  t.after(async () => pubsub.close());
  const endpoint = `http://127.0.0.1:${pubsub.port}/v1/`;
  const google = new GoogleProject('demo-project', { getToken: undefined, customEndpoint: () => endpoint });
  let sent: Readonly<{ data: string; filter: string }>[] = [];
  const publish = async (filters: readonly string[] = Object.values(FILTERS)): Promise<void> => {
    const messages = filters.map((filter) => {
      const data = btoa(randomUUID());
      sent.push({ data, filter });
      return {
        data,
        attributes: Object.fromEntries(filter.split(' ').map((each) => [each.split(':')[1], '1'])),
      };
    });
    await google.send('POST', 'pubsub', `${ORDERS}:publish`, { messages });
  };
  await google.send('PUT', 'pubsub', ORDERS, {});
  await google.send('PUT', 'pubsub', `${P}/subscriptions/${id}`, {
    topic: ORDERS,
    filter: FILTERS.first,
    retryPolicy: { minimumBackoff: '10s', maximumBackoff: '600s' },
    ...settings,
  });
  // The backlog has a message for each filter, which the first filter accepts too.
  await publish(Object.values(FILTERS).map((filter) => `${FILTERS.first} ${filter}`));
  return {
    endpoint,
    google,
    publish: async () => publish(),
    forgetRejected() {
      sent = sent.filter(({ filter }) => filter.includes(FILTERS.first));
    },
    async assertAllArrive(target, filter) {
      assert.equal((await google.get('pubsub', `${P}/subscriptions/${target}`))?.['filter'], filter);
      const expected = sent.filter((each) => each.filter.includes(filter)).map(({ data }) => data);
      const request = { maxMessages: 100, returnImmediately: true };
      const reply = await google.send('POST', 'pubsub', `${P}/subscriptions/${target}:pull`, request);
      const received = (reply['receivedMessages'] ?? []) as readonly Received[];
      assert.deepEqual(received.map(({ message }) => message.data).toSorted(), expected.toSorted());
      assert.deepEqual(await google.list('pubsub', `${P}/snapshots`, 'snapshots'), []);
    },
  };
}
