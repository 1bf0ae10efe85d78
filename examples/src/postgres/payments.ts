/** The tables, receipt topic and message type that the three payment handlers share. */
import type { Message } from 'pubsub-guarantees';

export const TABLES = `
create table if not exists account (id text primary key, balance integer not null);
create table if not exists entry (id integer generated always as identity, account text not null, amount integer not null)`;

export const RECEIPTS = 'example-receipts';

export type Payment = Readonly<{ account: string; amount: number }>;

export const paymentIn = ({ data }: Pick<Message, 'data'>): Payment => JSON.parse(data.toString()) as Payment;
