/** `pubsub-guarantees/outbox/postgres-tail`: log tailing for the Postgres outbox, through logical decoding. */
import { logRoutine } from '../../core/log.ts';
import { exponentialBackoffMs } from '../../async/backoff.ts';
import { sleep } from '../../core/clock.ts';
import { textOf } from '../../core/errors.ts';
import { checkOptions, isObject, text } from '../../core/options.ts';
import { checkIdentifier } from '../../postgres/names.ts';
import type { OutboxTail } from '../loop.ts';
import { streamCommits } from './replication.ts';
import { OUTBOX_TABLES } from './tables.ts';

export type PostgresTailOptions = Readonly<{
  /**
   * A URL, or the options of a `pg` client (default: the `PG…` environment variables). It must lead to the primary server
   * without a pooler, and its account needs the `REPLICATION` attribute.
   */
  connection?: string | object;
  /** The schema of the outbox (default `outbox`). The publication is named `SCHEMA_tail`. */
  schema?: string;
}>;

const RECONNECT_BACKOFF = { minMs: 200, maxMs: 30_000 };

/**
 * Returns a `tail` for `relay`, which then publishes rows right after their commit. It needs the package
 * `pg-logical-replication`, `wal_level = logical` and a publication:
 * `create publication outbox_tail for table outbox.outbox_row with (publish = 'insert')`.
 *
 * The tail opens two connections. It does not run while `synchronous_standby_names` would count it as a standby.
 *
 * If tailing fails, the relay logs one warning, keeps polling and reconnects with backoff. The replication slot is
 * temporary, so a stopped relay retains no WAL. Throws ConfigError `INVALID_OPTION`.
 *
 * @example
 * const tail = postgresTail({ connection: 'postgresql://relay@localhost/shop' });
 * await relay(postgresOutbox(pool, { projectId: 'shop' }), publisher, { tail }).run(new AbortController().signal);
 */
export function postgresTail(options: PostgresTailOptions = {}): OutboxTail {
  checkOptions<PostgresTailOptions>(options, {
    connection: (path, value) => (typeof value === 'string' ? text : isObject)(path, value),
    schema: checkIdentifier,
  });
  const { connection = {}, schema = OUTBOX_TABLES.defaultSchema } = options;
  const config = typeof connection === 'string' ? { connectionString: connection } : connection;
  return {
    async watch(onCommit, { clock, log, signal }) {
      let failureCount = 0;
      let lastLoggedError: string | undefined;
      const onStart = (): void => {
        failureCount = 0;
        lastLoggedError = undefined;
        logRoutine(log, 'Tailing the Postgres log.', { event: 'outbox_tail_started' });
        // A new slot does not report the commits that preceded it.
        onCommit();
      };
      while (!signal.aborted) {
        const error = textOf(await streamCommits({ config, schema, clock, onStart, onCommit }, signal));
        if (signal.aborted) return;
        if (error !== lastLoggedError)
          log.warn('Log tailing is unavailable, so the relay polls.', {
            event: 'outbox_tail_unavailable',
            error,
          });
        lastLoggedError = error;
        failureCount += 1;
        await sleep(
          clock,
          exponentialBackoffMs(failureCount, RECONNECT_BACKOFF) * (0.5 + Math.random()),
          signal,
        );
      }
    },
  };
}
