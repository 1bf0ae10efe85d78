/** The shapes of a caller's Postgres client and pool, and of one connection taken from it. */

export type PostgresRow = Readonly<Record<string, unknown>>;

/** What `pg` has, and what another client can be given in a few lines. */
export type PostgresQueries = Readonly<{
  query(text: string, values?: unknown[]): Promise<Readonly<{ rows: PostgresRow[] }>>;
}>;

/** What the library needs of a client from a pool of `pg`. */
export type PostgresClient = PostgresQueries &
  Readonly<{
    /** Back to the pool; `true` closes the connection. */
    release(destroy?: boolean): void;
    /** Errors of a connection that is idle in a caller's hand: without a listener Node ends the process. */
    on?(event: 'error', listener: (error: Error) => void): unknown;
    off?(event: 'error', listener: (error: Error) => void): unknown;
  }>;

/** What the library needs of a `Pool` of `pg`. */
export type PostgresPool = PostgresQueries &
  Readonly<{
    connect(): Promise<PostgresClient>;
    on?(event: 'error' | 'connect', listener: (subject: unknown) => void): unknown;
  }>;

export type Statement = (
  what: string,
  text: string,
  values?: readonly unknown[],
) => Promise<readonly PostgresRow[]>;

export type Connection = Readonly<{
  query: Statement;
  /**
   * For the user's statements. The connection is destroyed if one takes longer than `limitMs`. Errors are the client's own,
   * except for a broken connection (`STORE_UNAVAILABLE`) and contention (`TRANSACTION_CONTENTION`).
   */
  ownWithin(limitMs: number): PostgresQueries;
  /** A statement waits for its answer. */
  isBusy(): boolean;
  /** `destroy` after an unknown outcome, or in the middle of a transaction. */
  release(destroy?: boolean): void;
}>;
