/**
 * Keeps the tail from counting as a synchronous standby. Postgres would take the tail's confirmations as proof that
 * another server has a commit, and a failover could then lose that commit.
 */
import type { Client } from 'pg';

/** A quoted or plain name: https://www.postgresql.org/docs/current/runtime-config-replication.html#GUC-SYNCHRONOUS-STANDBY-NAMES */
const STANDBY_NAME_PATTERN = /"((?:[^"]|"")*)"|[^\s,()"]+/g;

/** Rejects if `synchronous_standby_names` matches the client's application name. */
export async function checkNotStandby(client: Client): Promise<void> {
  const { rows } = await client.query<{ names: string; own: string }>(
    `select current_setting('synchronous_standby_names') as names, current_setting('application_name') as own`,
  );
  const { names, own } = rows[0] ?? { names: '', own: '' };
  const standbyNames = [...names.matchAll(STANDBY_NAME_PATTERN)].map(([plainName, quotedName]) =>
    (quotedName?.replaceAll('""', '"') ?? plainName).toLowerCase(),
  );
  if (standbyNames.includes('*') || standbyNames.includes(own.toLowerCase()))
    throw new Error(
      `synchronous_standby_names is '${names}', so the tail would count as a standby. List only your standbys, by name.`,
    );
}
