import { fromPrisma } from 'pubsub-guarantees/orm';
import { prisma } from '../../src/prisma.ts';
import { defineClient } from '../client.ts';

const limits = { maxWait: 60_000, timeout: 60_000 };

export const client = defineClient({
  root: prisma,
  transaction: (run) => prisma.$transaction((tx) => run(fromPrisma(tx)), limits),
  transact: (work) => prisma.$transaction(work, limits),
  adapt: (tx) => fromPrisma(tx),
  insert: (tx, id) => tx.order.create({ data: { id } }),
});
