import { PrismaPg } from '@prisma/adapter-pg';
import { Pool } from 'pg';
import { guarantees } from 'pubsub-guarantees/app';
import { fromPrisma } from 'pubsub-guarantees/orm';
import { PrismaClient } from '../generated/client.ts';

export const pool = new Pool({ connectionString: process.env.DATABASE_URL });
const prisma = new PrismaClient({ adapter: new PrismaPg(pool) });

export const app = guarantees({
  postgres: pool,
  transaction: (run) =>
    prisma.$transaction((tx) => run(fromPrisma(tx)), { maxWait: 30_000, timeout: 65_000 }),
});

export const placeOrder = (id: string) =>
  app.transaction(async (transaction) => {
    await transaction.order.create({ data: { id } });
    await app.publish('orders', id, { transaction });
    await app.enqueue('confirm', id, { transaction });
  });

app.subscribe('billing', async (message, { transaction }) => {
  await transaction.invoice.create({ data: { orderId: message.json<string>() } });
});
