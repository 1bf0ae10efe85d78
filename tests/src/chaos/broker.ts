/** Pub/Sub for a chaos run: the emulator, the subscriber that records the outbox's messages, and the timers of sagas. */
import { type Message, PubSub } from '@google-cloud/pubsub';
import { startPubsub, systemClock } from 'pubsub-guarantees-emulator';
import type { Evidence } from './checks.ts';
import type { Own } from './postgres-pair.ts';
import { PROJECT } from './workload.ts';

export async function startBroker(own: Own) {
  const { address } = own(await startPubsub({ clock: systemClock() }));
  const client = own(new PubSub({ apiEndpoint: address, projectId: PROJECT }));
  const [[events], [saga], [steps]] = await Promise.all([
    client.createTopic('events'),
    client.createTopic('saga'),
    client.createTopic('steps'),
  ]);
  const retryPolicy = { minimumBackoff: { seconds: 1 }, maximumBackoff: { seconds: 5 } };
  await steps.createSubscription('steps', { retryPolicy });
  await saga.createSubscription('saga', { retryPolicy, filter: 'NOT attributes:deliverAt' });
  const [timers] = await saga.createSubscription('timers', { filter: 'attributes:deliverAt' });
  const [recorder] = await events.createSubscription('events', { enableMessageOrdering: true });

  const messages: Evidence['messages'][number][] = [];
  own(recorder).on('message', (message: Message) => {
    const { sequence } = message.attributes;
    messages.push({
      n: Number(message.data.toString()),
      key: message.orderingKey ?? '',
      sequence: Number(sequence),
    });
    message.ack();
  });

  // These timers replace Cloud Tasks and the republisher, because the chaos run injects no faults into either.
  const pending = new Set<NodeJS.Timeout>();
  own({ close: async () => pending.forEach(clearTimeout) });
  own(timers).on('message', (message: Message) => {
    const { deliverAt = '', ...attributes } = message.attributes;
    const publish = () => void saga.publishMessage({ data: message.data, attributes });
    pending.add(setTimeout(publish, Math.max(0, Date.parse(deliverAt) - Date.now())));
    message.ack();
  });
  return { address, messages };
}
