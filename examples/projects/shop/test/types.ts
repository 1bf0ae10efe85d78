/** Mistakes that the compiler rejects. `tsc` fails if a marked line compiles. Nothing runs this file. */
import { app } from '../src/app.ts';
import { db, invoices } from '../src/db.ts';

const order = { id: 'a1', customer: 'ada', sku: 'book', cents: 1500 };

await app.publish('orders', order);
// @ts-expect-error The body is wrong.
await app.publish('orders', { ...order, cents: '15' });
// @ts-expect-error The topic is misspelled.
await app.publish('oders', order);
// @ts-expect-error Only a cancellation has no body.
await app.publish('reminders', undefined, { scheduleKey: 'a1' });
// @ts-expect-error A price has no customer.
app.subscribe('catalog', ({ body }) => body.customer, { topic: 'prices' });

await app.enqueue('mail-invoice', order);
// @ts-expect-error The job's body is wrong.
await app.enqueue('mail-invoice', order.id);
// @ts-expect-error The job's name is misspelled.
await app.enqueue('mail-invoices', order);
// @ts-expect-error The job's name is misspelled.
app.job('sales-reports', () => {});

await app.transaction(async (transaction) => {
  await transaction.insert(invoices).values({ orderId: 'a1', cents: 1500 });
  // @ts-expect-error The table has no such column.
  await transaction.insert(invoices).values({ orderId: 'a1', cents: 1500, tax: 0 });
  // @ts-expect-error The database is not a transaction.
  await app.publish('orders', order, { transaction: db });
});
