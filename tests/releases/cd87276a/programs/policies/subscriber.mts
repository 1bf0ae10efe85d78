import { guarantees } from 'pubsub-guarantees/app';

const app = guarantees();

app.subscribe('search', (message) => console.log(`search ${message.json<{ name: string }>().name}`));
app.subscribe('mirror', (message) => console.log(`mirror ${message.json<{ version: number }>().version}`));
app.subscribe(
  'welcome',
  (messages) => {
    for (const message of messages) console.log(`welcome ${message.json<{ id: string }>().id}`);
  },
  { batch: { maxMessages: 10, maxWait: '50ms' } },
);

await app.publish('signups', { id: 'first' });
await app.publish('signups', { id: 'first' });
await app.publish('products', { id: 1, name: 'draft' });
await app.publish('products', { id: 1, name: 'final' });
await app.publish('prices', { id: 1, version: 2 });
