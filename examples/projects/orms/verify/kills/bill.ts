/** `bill.ts DATABASE` invoices orders, and prints each order's ID when its handler starts. */
import { randomUUID } from 'node:crypto';
import { openDatabase } from './database.ts';

const database = await openDatabase(process.argv[2] ?? '');
const app = database.createApp();

app.subscribe('billing', async (message, { transaction }) => {
  const orderId = message.json<string>();
  console.log(orderId);
  // Each run has its own ID, so no constraint can hide a second invoice.
  const invoiceId = `invoice ${orderId} ${randomUUID()}`;
  await database.insert(transaction, invoiceId);
  await app.publish('invoices', invoiceId, { transaction, sequenceKey: `customer-${orderId.at(-1)}` });
});
