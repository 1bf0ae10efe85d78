import { Pool } from 'pg';

export const pool = new Pool({ connectionString: process.env.DATABASE_URL });

/** The tables of prisma/schema.prisma. */
export const TABLES = `create table orders (id text primary key);
  create table invoices (id serial primary key, order_id text not null)`;
