/** Runs the recipes in docs/recipes against the local stack and its functions. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { AddressInfo, Server } from 'node:net';
import { after, type TestContext, test } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { type Message, PubSub } from '@google-cloud/pubsub';
import { ack, type Handler, outgoing } from 'pubsub-guarantees';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { startToolkit, until } from 'pubsub-guarantees-emulator';
import { customerEvents } from './customer-events.ts';
import { pushEndpoint } from './push-endpoint.ts';
import { expressServer } from './push-express.ts';
import { plainServer } from './push-plain.ts';
import { cancelReminder, nextTuesday, remindAt } from './reminders.ts';
import { withRetries } from './retry-policy.ts';

process.env['METADATA_SERVER_DETECTION'] = 'none';
const toolkit = await startToolkit();
const { project: projectId } = toolkit.addresses;
const pubsub = new PubSub({ projectId, apiEndpoint: toolkit.addresses.pubsub });
const firestore = new Firestore({ projectId, host: toolkit.addresses.firestore, ssl: false });
const publisher = pubsubPublisher(pubsub);
after(async () => {
  await publisher.close();
  await Promise.all([pubsub.close(), firestore.terminate()]);
  await toolkit.close();
});

const allAcknowledged = () =>
  until(() => {
    const { backlog, outstanding } = toolkit.state().pubsub as { backlog: number; outstanding: number };
    return backlog + outstanding === 0;
  }, 'every message is acknowledged');

/** Collects a subscription's messages in a map, keyed by their text and ordered by first arrival. */
function arrivals(t: TestContext, name: string): ReadonlyMap<string, Message> {
  const arrived = new Map<string, Message>();
  const subscription = pubsub.subscription(name).on('message', (message: Message) => {
    arrived.set(message.data.toString(), message);
    message.ack();
  });
  t.after(() => subscription.close());
  return arrived;
}

async function listen(t: TestContext, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/push`;
}

for (const serverOf of [expressServer, plainServer]) {
  test(`${serverOf.name}: a failed 200 KB push is redelivered, and a duplicate is skipped`, async (t) => {
    const sizes: number[] = [];
    const handler: Handler = async ({ data }) => {
      if (sizes.push(data.length) === 1) throw new Error('fails the first time');
      return ack();
    };
    const url = await listen(t, serverOf(pushEndpoint(handler, firestore, publisher)));
    const [topic] = await pubsub.createTopic(serverOf.name);
    await topic.createSubscription(serverOf.name, { pushEndpoint: url, ackDeadlineSeconds: 90 });
    for (const _publish of ['first', 'repeat']) {
      await publisher.publish(outgoing(topic.name, { data: Buffer.alloc(200_000), dedupId: 'order-1' }));
      await allAcknowledged();
      assert.deepEqual(sizes, [200_000, 200_000]);
    }
    assert.equal((await fetch(url, { method: 'POST' })).status, 400);
  });
}

test("a customer's events from two publishers arrive in order even if the first is delayed", async (t) => {
  const arrived = arrivals(t, 'fifo-out-sub');
  const action = { type: 'delay', ms: 60_000 };
  toolkit.faults.set({
    rules: [{ service: 'pubsub', method: 'deliver', resource: '*/fifo-in*', nth: 1, action }],
  });
  t.after(() => toolkit.faults.clear());
  // #region order
  const shop = customerEvents(firestore, publisher);
  const warehouse = customerEvents(firestore, publisher);
  await shop('customer-7', 'order-1/placed', 'placed');
  await warehouse('customer-7', 'order-1/packed', 'packed');
  await shop('customer-7', 'order-1/cancelled', 'cancelled');
  // #endregion
  await toolkit.clock.advance(action.ms);
  await until(() => arrived.size === 3, 'three events arrive');
  assert.deepEqual([toolkit.faults.fired(), [...arrived.keys()]], [[1], ['placed', 'packed', 'cancelled']]);
  await allAcknowledged();
});

test('a message survives a one-hour outage with the recommended policies, and is dead-lettered under the defaults', async (t) => {
  const endMs = toolkit.clock.now() + 3_600_000;
  const handled = new Set<string>();
  const url = await listen(
    t,
    plainServer(async ({ rawBody }) => {
      if (toolkit.clock.now() < endMs) return { status: 503, body: '' };
      handled.add(JSON.parse(rawBody.toString()).subscription);
      return { status: 204, body: '' };
    }),
  );
  const [topic] = await pubsub.createTopic('outage');
  const options = { ...withRetries(`projects/${projectId}/topics/dead-letters`), pushEndpoint: url };
  const [patient] = await topic.createSubscription('patient', options);
  const deadLetterPolicy = { deadLetterTopic: options.deadLetterPolicy.deadLetterTopic };
  await topic.createSubscription('hasty', { ...options, retryPolicy: null, deadLetterPolicy });
  await publisher.publish(outgoing('outage', { data: 'order' }));
  await toolkit.clock.advance(4_500_000);
  const dead = arrivals(t, 'dead-letters-sub');
  await allAcknowledged();
  assert.deepEqual([...handled], [patient.name]);
  assert.equal(dead.get('order')?.attributes['CloudPubSubDeadLetterSourceSubscription'], 'hasty');
});

test('nextTuesday returns a date one to seven days ahead', () => {
  const days = ['2030-01-07T23:59Z', '2030-01-08T00:00Z', '2030-01-13T12:00Z'];
  assert.deepEqual(
    days.map((day) => nextTuesday(new Date(day), 9).toISOString().slice(0, 13)),
    ['2030-01-08T09', '2030-01-15T09', '2030-01-15T09'],
  );
});

test('a moved reminder arrives only at its new time, and a cancelled reminder never arrives', async (t) => {
  const now = new Date(toolkit.clock.now());
  // #region reminders
  await remindAt(publisher, 'dentist/17', nextTuesday(now, 9), 'dentist at ten');
  await remindAt(publisher, 'dentist/17', nextTuesday(now, 14), 'dentist at three'); // Moves the reminder.
  await remindAt(publisher, 'garage/4', nextTuesday(now, 8), 'garage at nine');
  await cancelReminder(publisher, 'garage/4');
  // #endregion
  await allAcknowledged();
  await toolkit.clock.advance(nextTuesday(now, 15).getTime() - toolkit.clock.now());
  const arrived = arrivals(t, 'delay-out-sub');
  await allAcknowledged();
  assert.deepEqual([...arrived.keys()], ['dentist at three']);
  assert.equal(
    arrived.get('dentist at three')?.publishTime.toISOString().slice(0, 13),
    nextTuesday(now, 14).toISOString().slice(0, 13),
  );
});
