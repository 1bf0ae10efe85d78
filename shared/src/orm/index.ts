/**
 * Adapters that let the outbox, `enqueue` and the inbox write in an ORM's own transaction. They are typed by shape and
 * import no ORM. Each sends one statement when it is called, to read the transaction's ID.
 */
export type { OrmTransaction } from '../postgres/caller-transaction.ts';
export { fromDrizzle, fromKnex, fromKysely, fromPostgresJs, fromPrisma, fromTypeOrm } from './adapters.ts';
export { guardPool } from './guard-pool.ts';
