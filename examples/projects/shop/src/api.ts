import { and, eq } from 'drizzle-orm';
import { Hono } from 'hono';
import { validator } from 'hono/validator';
import { app } from './app.ts';
import { db, orders, products } from './db.ts';
import { fulfillment } from './fulfillment.ts';
import { NewOrder, type Order } from './schemas.ts';

/** Returns false if the ID is taken, so a client can safely repeat its request. */
// #region place
const place = (order: Order) =>
  app.transaction(async (transaction) => {
    const { rowCount } = await transaction.insert(orders).values(order).onConflictDoNothing();
    if (rowCount === 0) return false;
    await app.publish('orders', order, { transaction });
    await app.publish('reminders', order, { transaction, scheduleKey: order.id, delay: '24h' });
    return true;
  });
// #endregion

/** Returns false unless an unpaid order has this ID. */
const pay = (id: string) =>
  app.transaction(async (transaction) => {
    const isUnpaid = and(eq(orders.id, id), eq(orders.paid, false));
    const [order] = await transaction.update(orders).set({ paid: true }).where(isUnpaid).returning();
    if (order === undefined) return false;
    // #region pay
    await app.publish('reminders', undefined, { transaction, scheduleKey: id, cancel: true });
    await fulfillment.start(id, order, { transaction });
    // #endregion
    return true;
  });

const newOrder = validator(
  'json',
  (body, c) => NewOrder.safeParse(body).data ?? c.text('Send an id, a customer and a sku.\n', 400),
);

export const api = new Hono()
  .post('/pubsub', (c) => app.fetch(c.req.raw))
  .post('/orders', newOrder, async (c) => {
    const order = c.req.valid('json');
    const [product] = await db.select().from(products).where(eq(products.sku, order.sku));
    if (product === undefined) return c.text('No product has this sku.\n', 400);
    const isPlaced = await place({ ...order, cents: product.cents });
    return isPlaced ? c.body(null, 201) : c.text('An order has this id.\n', 409);
  })
  .post('/orders/:id/pay', async (c) =>
    (await pay(c.req.param('id'))) ? c.body(null, 202) : c.text('No unpaid order has this id.\n', 409),
  )
  .get('/ready', (c) =>
    app.ready().then(
      () => c.body(null, 204),
      (error: unknown) => {
        console.error(error);
        return c.body(null, 503);
      },
    ),
  );
