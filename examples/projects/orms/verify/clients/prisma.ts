import { PrismaPg } from '@prisma/adapter-pg';
import { fromPrisma } from 'pubsub-guarantees/orm';
import { PrismaClient } from '../../generated/client.ts';
import { defineClient } from '../client.ts';
import { pool } from '../pool.ts';

export const prisma = new PrismaClient({ adapter: new PrismaPg(pool) });

/** The same limits as in the recipe. `transact` keeps Prisma's default `maxWait`. */
const limits = { maxWait: 30_000, timeout: 65_000 };

export const client = defineClient({
  root: prisma,
  transaction: (run) => prisma.$transaction((tx) => run(fromPrisma(tx)), limits),
  transact: (work) => prisma.$transaction(work, { timeout: limits.timeout }),
  adapt: (tx) => fromPrisma(tx),
  execute: (tx, text) => tx.$executeRawUnsafe(text),
  nest: (tx, work) => tx.$transaction(work),
  insert: (tx, id) => tx.order.create({ data: { id } }),
});
