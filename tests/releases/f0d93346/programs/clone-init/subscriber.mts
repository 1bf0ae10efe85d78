import { type Message, PubSub } from '@google-cloud/pubsub';

const pubsub = new PubSub();
for (const topic of ['orders-unique', 'reminders-due', 'parcels-sorted']) {
  const [subscription] = await pubsub
    .topic(topic)
    .createSubscription(`${topic}-printer`, { enableMessageOrdering: true });
  subscription.on('message', (message: Message) => {
    console.log(`${topic} ${message.data.toString()}`);
    message.ack();
  });
}

const publish = (topic: string, text: string, attributes: Record<string, string>) =>
  pubsub.topic(topic).publishMessage({ data: Buffer.from(text), attributes });

for (const dedupId of ['tea', 'tea']) await publish('orders', dedupId, { dedupId });
for (const sequence of ['2', '1']) await publish('parcels', sequence, { sequenceKey: 'box', sequence });
await publish('reminders', 'hello', { delay: '1h' });
