import { guarantees } from 'pubsub-guarantees/app';

const app = guarantees();

app.subscribe('api.order-paid', (message, { attempt, isLastTry }) => {
  console.log(`attempt ${attempt}, last ${isLastTry}, ${JSON.stringify(message.ownAttributes)}`);
  if (!isLastTry) throw new Error('The order is not ready.');
});

await app.publish('orders', { id: 17 }, { dedupId: 'order-17', attributes: { colour: 'red' } });
