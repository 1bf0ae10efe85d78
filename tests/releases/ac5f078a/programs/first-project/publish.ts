import { PubSub } from '@google-cloud/pubsub';

const orders = new PubSub().topic('orders');
const publish = (text: string, attributes: Record<string, string>) =>
  orders.publishMessage({ data: Buffer.from(text), attributes });

await publish('reminder', { delay: '3' }); // seconds
await publish('three days later', { delay: '259200', scheduleKey: 'follow-up-7' });
await publish('charge order 1', { dedupId: 'order-1' });
await publish('charge order 1', { dedupId: 'order-1' });
await publish('step 2', { sequenceKey: 'customer-7', sequence: '2' });
await publish('step 1', { sequenceKey: 'customer-7', sequence: '1' });
