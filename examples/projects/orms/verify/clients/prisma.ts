import { fromPrisma } from 'pubsub-guarantees/orm';
import { prisma } from '../../src/prisma.ts';
import { defineClient } from '../client.ts';

/** The same timeout as in the recipe. */
const limits = { timeout: 65_000 };

export const client = defineClient({
  root: prisma,
  transaction: (run) => prisma.$transaction((tx) => run(fromPrisma(tx)), limits),
  transact: (work) => prisma.$transaction(work, limits),
  adapt: (tx) => fromPrisma(tx),
  execute: (tx, text) => tx.$executeRawUnsafe(text),
  insert: (tx, id) => tx.order.create({ data: { id } }),
});
