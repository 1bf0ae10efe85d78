import type { OrmInboxOptions } from 'pubsub-guarantees/dedup/postgres-inbox';
import type { OrmTransaction } from 'pubsub-guarantees/orm';

/** The interface through which the checks use an ORM. */
export type Client<Tx = unknown> = {
  root: unknown;
  transact<Result>(work: (tx: Tx) => Promise<Result>): Promise<Result>;
  adapt(tx: Tx): OrmTransaction<Tx>;
  /** The inbox's `transaction` option. It infers the transaction type that the other members are checked against. */
  transaction: OrmInboxOptions<Tx>['transaction'];
  /** Inserts an order with the ORM's own API. */
  insert(tx: Tx, id: string): PromiseLike<unknown>;
  /** Runs a statement with the ORM's own API. */
  execute(tx: Tx, text: string): PromiseLike<unknown>;
  /** Runs `work` in a nested transaction of the ORM, if it has those. */
  nest?(tx: Tx, work: (nested: Tx) => Promise<unknown>): PromiseLike<unknown>;
  close?(): Promise<unknown>;
};

/** The part that the checks of `guarantees()` use. Plain `pg` has no `transaction` option. */
export type AppClient<Tx = unknown> = Pick<
  Client<Tx>,
  'root' | 'transact' | 'insert' | 'execute' | 'nest' | 'close'
> &
  Partial<Pick<Client<Tx>, 'transaction'>>;

export const defineClient = <Tx>(client: Client<Tx>): Client => client as Client;

export const loadClient = async (name: string): Promise<Client> =>
  (await import(`./clients/${name}.ts`)).client;
