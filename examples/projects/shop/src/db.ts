import { drizzle } from 'drizzle-orm/node-postgres';
import { boolean, integer, pgTable, text } from 'drizzle-orm/pg-core';
import { Pool } from 'pg';
import { guardPool } from 'pubsub-guarantees/orm';

export const products = pgTable('products', {
  sku: text().primaryKey(),
  cents: integer().notNull(),
  stock: integer().notNull(),
});

export const orders = pgTable('orders', {
  id: text().primaryKey(),
  customer: text().notNull(),
  sku: text().notNull(),
  cents: integer().notNull(),
  paid: boolean().notNull().default(false),
});

export const invoices = pgTable('invoices', {
  orderId: text('order_id').notNull(),
  cents: integer().notNull(),
});

export const pool = new Pool({ connectionString: process.env.DATABASE_URL });
export const db = drizzle(guardPool(pool));
