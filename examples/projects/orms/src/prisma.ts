// #region send
import { PrismaPg } from '@prisma/adapter-pg';
import { ack, outgoing } from 'pubsub-guarantees';
import { inbox } from 'pubsub-guarantees/dedup';
import { postgresInbox } from 'pubsub-guarantees/dedup/postgres-inbox';
import { fromPrisma } from 'pubsub-guarantees/orm';
import { PrismaClient } from '../generated/client.ts';
import { box, pool, publisher, queue, rows } from './shop.ts';

export const prisma = new PrismaClient({ adapter: new PrismaPg(pool) });

// By default Prisma waits 2 s for a connection, which a burst can exceed.
const limits = { maxWait: 30_000 };

export async function placeOrder(id: string) {
  const added = await prisma.$transaction(async (tx) => {
    await tx.order.create({ data: { id } });
    await queue.enqueue(fromPrisma(tx), [{ role: 'mail', kind: 'confirm', payload: id }]);
    return box.send(fromPrisma(tx), outgoing('orders', { data: id }), { sequenceKey: id });
  }, limits);
  await added.afterCommit();
}
// #endregion

// #region inbox
const store = postgresInbox(pool, {
  outbox: rows,
  transaction: (run) => prisma.$transaction((tx) => run(fromPrisma(tx)), { timeout: 65_000 }),
});

export const recordPayment = inbox(store, { publisher })(async (message, { transaction }) => {
  const id = message.data.toString();
  await transaction.order.update({ where: { id }, data: { payments: { increment: 1 } } });
  return ack();
});
// #endregion
