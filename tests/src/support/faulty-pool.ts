/**
 * A `pg` pool whose connections break at chosen statements, either before the statement is sent or after it is applied.
 * The server is real in both cases.
 */
import type pg from 'pg';

/**
 * A fault for one statement. With `lost`, the statement is not sent. With `reply lost`, it is applied and then the
 * connection breaks. A function is awaited before the statement is sent.
 */
type PostgresFault = 'lost' | 'reply lost' | (() => Promise<void>);

/**
 * Faults keyed by a statement's first word, with one entry for each occurrence. Statements without an entry succeed.
 */
export type PostgresFaults = Readonly<Record<string, readonly (PostgresFault | undefined)[]>>;

export function faultyPool(pool: pg.Pool, faults: PostgresFaults = {}): pg.Pool {
  const times = new Map<string, number>();
  return through(pool, (text) => {
    const word = /^\s*(\w+)/.exec(text)?.[1]?.toLowerCase() ?? '';
    const time = times.get(word) ?? 0;
    times.set(word, time + 1);
    return faults[word]?.[time];
  });
}

/** Wraps the pool so that `faultOf` chooses the fault for each statement. */
function through(pool: pg.Pool, faultOf: (text: string) => PostgresFault | undefined): pg.Pool {
  const connect = async (): Promise<pg.PoolClient> => {
    const client = await pool.connect();
    let isBroken = false;
    const broken = (): Error => {
      isBroken = true;
      return new Error('Connection terminated unexpectedly');
    };
    const query = async (...given: [text: string, values?: unknown[]]): Promise<unknown> => {
      if (isBroken) throw broken();
      const fault = faultOf(given[0]);
      if (typeof fault === 'function') await fault();
      if (fault === 'lost') throw broken();
      const answer = await client.query(...given);
      if (fault === 'reply lost') throw broken();
      return answer;
    };
    const release = (destroy?: boolean): void => client.release(isBroken || destroy);
    return {
      query,
      release,
      on: client.on.bind(client),
      off: client.off.bind(client),
    } as unknown as pg.PoolClient;
  };
  const query = async (...given: [text: string, values?: unknown[]]): Promise<unknown> => {
    const client = await connect();
    try {
      return await client.query(...given);
    } finally {
      client.release();
    }
  };
  return { connect, query } as unknown as pg.Pool;
}
