/**
 * Ends the server side of connections that this process has given up on.
 *
 * Postgres does not notice a closed socket while a statement waits for a lock, and never sees the close if the network
 * is silent. Each timed-out call would leave a backend behind until the server rejects new clients. `SET LOCAL` cannot
 * limit a statement outside a transaction, and a session setting does not work through PgBouncer.
 *
 * A pooler hides the backend's process ID, so statements carry a comment that identifies their client.
 */
import { randomBytes } from 'node:crypto';

/** During a long outage, only the latest connections are remembered. */
const MAX_PENDING_TERMINATIONS = 200;

/**
 * The process ID alone is not proof, because a new primary may have given it to another session. A commit that waits for a
 * synchronous standby is left alone: ending that wait would make unreplicated rows visible. An idle backend behind a pooler
 * still shows its last client's comment, but it already belongs to the next client.
 */
const TERMINATE_BACKENDS_SQL = `select pg_terminate_backend(pid) from pg_stat_activity
  where usename = session_user and datname = current_database() and pid <> pg_backend_pid()
    and wait_event is distinct from 'SyncRep'
    and (substring(query from '/[*] (client [0-9a-f]{16}) [*]/') = any ($1::text[])
        and (state <> 'idle' or pid = any ($2::bigint[]))
      or pid = any ($2::bigint[]) and query in ('', 'commit', 'rollback')
        and state_change < clock_timestamp() - $3::float8 * interval '1 ms')`;

const clientTags = new WeakMap<object, string>();

function tagOf(client: object): string {
  const tag = clientTags.get(client) ?? `client ${randomBytes(8).toString('hex')}`;
  clientTags.set(client, tag);
  return tag;
}

/** The comment follows the first keyword, because `pg_stat_activity` truncates long statements. */
export const tagStatement = (client: object, text: string): string =>
  text.replace(/^\s*\w+(?=\s)/, `$& /* ${tagOf(client)} */`);

export type BackendReaper = Readonly<{
  /** Terminates the backend of a destroyed client in the background. */
  abandon(client: object): void;
  /** Retries earlier failures. Call it when the server is reachable. */
  retry(): void;
}>;

export function backendReaper(
  query: (text: string, values: readonly unknown[]) => Promise<unknown>,
  callTimeoutMs: number,
  isUnreachable: (error: unknown) => boolean,
): BackendReaper {
  let pendingBackends: Readonly<{ tag: string; pid: unknown }>[] = [];
  let isRunning = false;
  const terminateBackends = async (): Promise<void> => {
    isRunning = true;
    while (pendingBackends.length > 0) {
      const batch = pendingBackends;
      pendingBackends = [];
      try {
        await query(TERMINATE_BACKENDS_SQL, [
          batch.map(({ tag }) => tag),
          batch.map(({ pid }) => pid),
          callTimeoutMs / 2,
        ]);
      } catch (error) {
        // Any other error, such as a revoked privilege, would recur.
        if (isUnreachable(error))
          pendingBackends = [...batch, ...pendingBackends].slice(-MAX_PENDING_TERMINATIONS);
        break;
      }
    }
    isRunning = false;
  };
  const startTermination = (): void => {
    if (!isRunning && pendingBackends.length > 0) void terminateBackends();
  };
  return {
    retry: startTermination,
    abandon(client) {
      pendingBackends.push({ tag: tagOf(client), pid: 'processID' in client ? client.processID : null });
      startTermination();
    },
  };
}
