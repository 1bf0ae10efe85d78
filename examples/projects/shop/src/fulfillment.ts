import { eq, sql } from 'drizzle-orm';
import { defineSaga, refused } from 'pubsub-guarantees/app';
import { app } from './app.ts';
import { products } from './db.ts';
import type { Order } from './schemas.ts';
import { bank, courier } from './services.ts';

const definition = defineSaga<Order>('fulfillment', { version: 1, deadline: '30m' })
  .compensable('charge', { topic: 'payments', do: ({ cents }) => cents, undo: ({ cents }) => cents })
  .compensable('reserve', { topic: 'stock', do: ({ sku }) => sku, undo: ({ sku }) => sku })
  .pivot('ship', { topic: 'shipping', do: ({ sku }) => sku });

const changeStock = (by: number) => ({ stock: sql`${products.stock} + ${by}` });

export const fulfillment = app.saga(definition, {
  charge: {
    call: (cents: number, { saga }) => bank.charge({ key: saga.key, cents }),
    refund: (cents: number, { saga }) => bank.refund({ key: saga.key, cents }),
  },
  // #region reserve
  reserve: {
    async do(sku: string, { transaction }) {
      const [{ stock }] = await transaction
        .update(products)
        .set(changeStock(-1))
        .where(eq(products.sku, sku))
        .returning();
      if (stock < 0) return refused('SOLD_OUT'); // This also rolls back the update.
    },
    undo: (sku: string, { transaction }) =>
      transaction.update(products).set(changeStock(1)).where(eq(products.sku, sku)),
  },
  // #endregion
  ship: {
    async call(sku: string, { saga }) {
      if (!(await courier.book({ key: saga.key, sku }))) return refused('TOO_HEAVY');
    },
  },
});
