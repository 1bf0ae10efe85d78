import { guarantees } from 'pubsub-guarantees/app';

const app = guarantees();

app.subscribe('billing', async (message) => {
  // Return to acknowledge the message, or throw to retry it.
  console.log(`billing got: ${message.text()}`);
});
await app.publish('orders', { remind: 1 }, { delay: '3s' });
await app.publish('orders', { charge: 1 }, { dedupId: 'order-1' });
await app.publish('orders', { charge: 1 }, { dedupId: 'order-1' });
await app.publish('orders', { step: 2 }, { sequenceKey: 'customer-7', sequence: 2 });
await app.publish('orders', { step: 1 }, { sequenceKey: 'customer-7', sequence: 1 });
