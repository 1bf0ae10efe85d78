/** The shapes of a caller's Postgres client and pool, and of one connection taken from it. */

export type PostgresRow = Readonly<Record<string, unknown>>;

/** The `query` method of `pg`. You can wrap another client to match it. */
export type PostgresQueries = Readonly<{
  query(text: string, values?: unknown[]): Promise<Readonly<{ rows: PostgresRow[] }>>;
}>;

/** The part of a pooled `pg` client that the library uses. */
export type PostgresClient = PostgresQueries &
  Readonly<{
    /** Returns the client to the pool. Pass `true` to close the connection instead. */
    release(destroy?: boolean): void;
    /** Reports errors on a checked-out connection that is idle. Without a listener, Node would exit. */
    on?(event: 'error', listener: (error: Error) => void): unknown;
    off?(event: 'error', listener: (error: Error) => void): unknown;
  }>;

/** The part of a `pg` `Pool` that the library uses. */
export type PostgresPool = PostgresQueries &
  Readonly<{
    connect(): Promise<PostgresClient>;
    on?(event: 'error' | 'connect', listener: (subject: unknown) => void): unknown;
  }>;

export type Statement = (
  operation: string,
  text: string,
  values?: readonly unknown[],
) => Promise<readonly PostgresRow[]>;

export type Connection = Readonly<{
  query: Statement;
  /**
   * For the user's statements. The connection is destroyed if one takes longer than `limitMs`. Errors are the client's own,
   * except for a broken connection (`STORE_UNAVAILABLE`) and contention (`TRANSACTION_CONTENTION`).
   */
  userQueriesWithin(limitMs: number): PostgresQueries;
  /** Returns true while a statement is waiting for its result. */
  isBusy(): boolean;
  /** Pass `destroy` if a result is unknown or a transaction is still open. */
  release(destroy?: boolean): void;
}>;
