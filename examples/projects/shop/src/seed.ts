/** Creates the shop's tables and two products in an empty database. In production, use your own migrations. */
import { Client } from 'pg';

const client = new Client(process.env.DATABASE_URL);
await client.connect();
await client.query(`
  create table products (sku text primary key, cents int not null, stock int not null);
  create table orders (
    id text primary key, customer text not null, sku text not null references products,
    cents int not null, paid boolean not null default false
  );
  create table invoices (order_id text not null, cents int not null);
  insert into products values ('book', 1500, 100), ('piano', 900000, 1);
`);
await client.end();
