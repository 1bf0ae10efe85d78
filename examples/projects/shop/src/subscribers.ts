import { eq } from 'drizzle-orm';
import { app } from './app.ts';
import { db, invoices, products } from './db.ts';
import { remind } from './remind.ts';
import { analytics, ledger, mailer } from './services.ts';

// #region billing
app.subscribe(
  'billing',
  async ({ body: order }, { transaction }) => {
    const invoice = { orderId: order.id, cents: order.cents };
    await transaction.insert(invoices).values(invoice);
    await app.publish('invoices', invoice, { transaction, sequenceKey: order.customer });
    await app.enqueue('mail-invoice', order, { transaction });
  },
  { topic: 'orders' },
);
// #endregion

// Each customer's invoices arrive in the order of their numbers.
app.subscribe(
  'ledger',
  ({ body, attributes: { sequenceKey, sequence } }) =>
    ledger.append({ key: `${sequenceKey}/${sequence}`, cents: body.cents }),
  { topic: 'invoices' },
);

// Redis drops duplicates.
app.subscribe('analytics', ({ body }) => analytics.track({ key: body.id, sku: body.sku }), {
  topic: 'orders',
});

// A customer gets one mail for a burst of orders.
app.subscribe(
  'confirmations',
  ({ body }) => mailer.send({ key: `thanks-${body.id}`, to: body.customer, text: 'Thank you for shopping.' }),
  { topic: 'orders' },
);

app.subscribe('reminders', remind(mailer), { topic: 'reminders' });

// An older price that arrives after a newer one never reaches the handler.
app.subscribe(
  'catalog',
  ({ body: { sku, cents } }) => db.update(products).set({ cents }).where(eq(products.sku, sku)),
  { topic: 'prices' },
);
