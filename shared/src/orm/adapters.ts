/**
 * One adapter for each ORM. Each rejects the ORM's root client, whose statements would commit by themselves, and bypasses
 * the plugins that would change the library's results.
 */
import { optionError } from '../core/errors.ts';
import { propertyOf } from '../core/format-value.ts';
import { type OrmTransaction, ormTransaction, transactionOverError } from '../postgres/caller-transaction.ts';
import type { PostgresQueries } from '../postgres/client-types.ts';

const hasMethod = (value: unknown, name: string): boolean => typeof propertyOf(value, name) === 'function';

/** Calls a method that the ORM's type here leaves out, or that only some versions have. */
const callIfPresent = (value: unknown, name: string, ...args: unknown[]): unknown =>
  hasMethod(value, name) ? Reflect.apply(propertyOf(value, name) as () => unknown, value, args) : undefined;

const notATransactionError = (tx: unknown, suggestedCall: string): Error =>
  optionError('tx', tx, `an open transaction, not the root client. Use ${suggestedCall}`);

type PrismaTransaction = { $queryRawUnsafe(text: string, ...values: unknown[]): PromiseLike<unknown> };

/**
 * Adapts an interactive transaction of Prisma. Throws ConfigError for the root client.
 *
 * @example
 * await prisma.$transaction((tx) => box.send(fromPrisma(tx), placed));
 */
export function fromPrisma<Tx extends PrismaTransaction>(tx: Tx): OrmTransaction<Tx> {
  if (!hasMethod(tx, '$queryRawUnsafe') || hasMethod(tx, '$connect'))
    throw notATransactionError(tx, 'prisma.$transaction(async (tx) => …)');
  return ormTransaction(tx, async (text, values) => tx.$queryRawUnsafe(text, ...values), {
    methods: {
      nested: '$transaction',
      raw: ['$executeRaw', '$executeRawUnsafe', '$queryRaw', '$queryRawUnsafe'],
    },
  });
}

type DrizzleTransaction = { execute(query: never): PromiseLike<unknown>; rollback(): unknown };

/**
 * Adapts a transaction of Drizzle. `sql` is the tag that `drizzle-orm` exports. With `pg`, create the database with
 * `drizzle(guardPool(pool))`. Throws ConfigError for the database itself.
 *
 * @example
 * await db.transaction((tx) => box.send(fromDrizzle(tx, sql), placed));
 */
export function fromDrizzle<Tx extends DrizzleTransaction>(
  tx: Tx,
  sql: (strings: TemplateStringsArray, ...values: unknown[]) => unknown,
): OrmTransaction<Tx> {
  if (!hasMethod(tx, 'execute') || !hasMethod(tx, 'rollback'))
    throw notATransactionError(tx, 'db.transaction(async (tx) => …)');
  if (typeof sql !== 'function')
    throw optionError('sql', sql, 'the sql tag of drizzle-orm: fromDrizzle(tx, sql)');
  const query = async (text: string, values: unknown[]): Promise<unknown> => {
    const { strings, bindings } = splitAtPlaceholders(text, values);
    const result = await tx.execute(sql(Object.assign(strings, { raw: strings }), ...bindings) as never);
    // Over postgres.js, the result is the array of rows.
    return propertyOf(result, 'rows') ?? result;
  };
  return ormTransaction(tx, query, { methods: { nested: 'transaction', raw: ['execute'] } });
}

type KyselyTransaction = { isTransaction: boolean; executeQuery(query: never): Promise<{ rows: unknown[] }> };
type KyselyQueries = Pick<KyselyTransaction, 'executeQuery'>;
type KyselyExecutor = {
  provideConnection(use: (connection: KyselyQueries) => Promise<unknown>): Promise<unknown>;
};

/**
 * Adapts a transaction of Kysely. Throws ConfigError for the root instance.
 *
 * @example
 * await kysely.transaction().execute((tx) => box.send(fromKysely(tx), placed));
 */
export function fromKysely<Tx extends KyselyTransaction>(tx: Tx): OrmTransaction<Tx> {
  if (!hasMethod(tx, 'executeQuery') || !tx.isTransaction)
    throw notATransactionError(tx, 'db.transaction().execute(async (tx) => …)');
  const txWithoutPlugins = (callIfPresent(tx, 'withoutPlugins') ?? tx) as KyselyTransaction;
  const run = async (target: KyselyQueries, sql: string, parameters: unknown[]): Promise<unknown> => {
    // The same object as `CompiledQuery.raw(sql, parameters)`.
    const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] };
    const compiledQuery = { sql, parameters, query, queryId: { queryId: 'pubsub-guarantees' } };
    return (await target.executeQuery(compiledQuery as never)).rows;
  };
  const connectionOf = watchKyselyConnection(tx);
  return ormTransaction(tx, (sql, parameters) => run(txWithoutPlugins, sql, parameters), {
    queryInOrder: (sql, parameters) => run(connectionOf() ?? txWithoutPlugins, sql, parameters),
    hasBlockingCursors: true,
  });
}

/**
 * Kysely's queue lets a new statement overtake one that has waited for a cursor, but the connection's queue does not. The
 * returned function throws if Kysely has ended the transaction.
 */
function watchKyselyConnection(tx: KyselyTransaction): () => KyselyQueries | undefined {
  const executor = callIfPresent(tx, 'getExecutor') as KyselyExecutor | undefined;
  let connection: KyselyQueries | undefined;
  const connectionOf = (): KyselyQueries | undefined => {
    executor?.provideConnection(async (provided) => (connection = provided)).catch(() => {});
    return connection;
  };
  // The connection is only provided while no cursor is open. The adapter's first statement reports an ended transaction.
  Promise.resolve()
    .then(connectionOf)
    .catch(() => {});
  return connectionOf;
}

type KnexTransaction = { isCompleted(): boolean; raw(text: string, bindings: never): PromiseLike<unknown> };

/**
 * Adapts a transaction of Knex. Throws ConfigError for the root instance.
 *
 * @example
 * await knex.transaction((tx) => box.send(fromKnex(tx), placed));
 */
export function fromKnex<Tx extends KnexTransaction>(tx: Tx): OrmTransaction<Tx> {
  if (!hasMethod(tx, 'raw') || !hasMethod(tx, 'isCompleted'))
    throw notATransactionError(tx, 'knex.transaction(async (tx) => …)');
  const query = async (text: string, values: unknown[]): Promise<unknown> => {
    // This is the transaction's own connection. `raw` would pass the result to `postProcessResponse`.
    const connection = (await callIfPresent(
      propertyOf(tx, 'client'),
      'acquireConnection',
    )) as PostgresQueries;
    if (tx.isCompleted()) throw transactionOverError();
    return (await connection.query(text, values)).rows;
  };
  return ormTransaction(tx, query, { methods: { nested: 'transaction' }, hasBlockingCursors: true });
}

type TypeOrmManager = {
  queryRunner?:
    | {
        isTransactionActive: boolean;
        query(text: string, values: unknown[], isStructured: true): Promise<{ records: unknown[] }>;
      }
    | undefined;
};

/**
 * Adapts the entity manager of a TypeORM transaction. If you use a query runner, pass `queryRunner.manager`. Throws
 * ConfigError for a data source, and for a manager without an active transaction.
 *
 * @example
 * await dataSource.transaction((manager) => box.send(fromTypeOrm(manager), placed));
 */
export function fromTypeOrm<Tx extends TypeOrmManager>(tx: Tx): OrmTransaction<Tx> {
  const runner = tx?.queryRunner;
  if (!runner?.isTransactionActive)
    throw notATransactionError(tx, 'dataSource.transaction(async (manager) => …)');
  return ormTransaction(tx, async (text, values) => (await runner.query(text, values, true)).records, {
    // A statement that TypeORM accepts during its ROLLBACK would commit by itself.
    closeConnection: async () => void callIfPresent(await callIfPresent(runner, 'connect'), 'end'),
    hasBlockingCursors: true,
  });
}

type PostgresJsTransaction = {
  savepoint: unknown;
  unsafe(text: string, values: never): PromiseLike<unknown>;
};

/**
 * Adapts a transaction of postgres.js. Throws ConfigError for the root `sql`.
 *
 * @example
 * await postgresJs.begin((tx) => box.send(fromPostgresJs(tx), placed));
 */
export function fromPostgresJs<Tx extends PostgresJsTransaction>(tx: Tx): OrmTransaction<Tx> {
  if (!hasMethod(tx, 'unsafe') || !hasMethod(tx, 'savepoint'))
    throw notATransactionError(tx, 'sql.begin(async (tx) => …)');
  const query = async (text: string, values: unknown[]): Promise<unknown> => {
    const statement = tx.unsafe(text, values as never);
    return callIfPresent(statement, 'transform', false) ?? statement;
  };
  return ormTransaction(tx, query, { methods: { nested: 'savepoint' } });
}

/** Drizzle numbers the placeholders itself. The library's statements have `$` in no literal or name. */
function splitAtPlaceholders(text: string, values: readonly unknown[]) {
  const bindings = [...text.matchAll(/\$(\d+)/g)].map(
    ([, placeholderNumber]) => values[Number(placeholderNumber) - 1],
  );
  return { strings: text.split(/\$\d+/), bindings };
}
