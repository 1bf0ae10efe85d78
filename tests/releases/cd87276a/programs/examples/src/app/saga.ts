/* oxlint-disable no-console -- an example shows what it does */
import { defineSaga, guarantees, refused } from 'pubsub-guarantees/app';

type Order = Readonly<{ id: string; total: number }>;

const placeOrder = defineSaga<Order>('place-order', { version: 1, deadline: '30m' })
  .compensable('reserve', { topic: 'stock', do: ({ id }) => id, undo: ({ id }) => id })
  .pivot('charge', { topic: 'payments', do: ({ total }) => total })
  .retriable('ship', { topic: 'shipping', do: ({ id }) => id });

const app = guarantees();
const orders = app.saga(placeOrder, {
  reserve: {
    do: (id: string, { transaction, firestore }) => transaction.set(firestore.doc(`reserved/${id}`), {}),
    undo: (id: string, { transaction, firestore }) => transaction.delete(firestore.doc(`reserved/${id}`)),
  },
  charge: { call: (total: number) => (total > 100 ? refused('DECLINED') : console.log(`charged ${total}`)) },
  ship: { call: (id: string) => console.log(`shipped ${id}`) },
});

for (const [id, total] of Object.entries({ book: 20, yacht: 900_000 })) {
  await orders.start(id, { id, total });
  const { state, steps } = await orders.result(id);
  console.log(`${id}: ${state} (${steps.map(({ name, status }) => `${name} ${status}`).join(', ')})`);
}
await app.close();
