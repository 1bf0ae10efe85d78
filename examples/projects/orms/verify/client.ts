import type { OrmInboxOptions } from 'pubsub-guarantees/dedup/postgres-inbox';
import type { OrmTransaction } from 'pubsub-guarantees/orm';

/** One ORM, as the checks use it. */
export type Client<Tx = unknown> = {
  root: unknown;
  transact<Result>(work: (tx: Tx) => Promise<Result>): Promise<Result>;
  adapt(tx: Tx): OrmTransaction<Tx>;
  /** The inbox's option. The types of the other members are checked against the type that it infers. */
  transaction: OrmInboxOptions<Tx>['transaction'];
  /** Inserts an order with the ORM's own API. */
  insert(tx: Tx, id: string): PromiseLike<unknown>;
  /** Runs a statement with the ORM's own API. */
  execute(tx: Tx, text: string): PromiseLike<unknown>;
  close?(): Promise<unknown>;
};

export const defineClient = <Tx>(client: Client<Tx>): Client => client as Client;

export const loadClient = async (name: string): Promise<Client> =>
  (await import(`./clients/${name}.ts`)).client;
