/** One replication connection with a temporary slot. Only this file uses the optional peer `pg-logical-replication`. */
import { randomBytes } from 'node:crypto';
import type { Client } from 'pg';
import type { LogicalReplicationService } from 'pg-logical-replication';
import { onAbort } from '../../async/on-abort.ts';
import { resultOrTimeout } from '../../async/time-limit.ts';
import { type Clock, sleep } from '../../core/clock.ts';
import { quote } from '../../postgres/names.ts';
import { HANDSHAKE_TIMEOUT_MS } from '../../postgres/pool.ts';
import { checkNotStandby } from './standby.ts';

type StreamOptions = Readonly<{
  config: object;
  schema: string;
  clock: Clock;
  onStart(): void;
  onCommit(): void;
}>;
type Plugin = Parameters<LogicalReplicationService['subscribe']>[0];

const PING_INTERVAL_MS = 5_000;
/** Both sides drop a connection that stays silent for this long. */
const SILENCE_TIMEOUT_MS = 30_000;
/** Creating a slot waits for open transactions. Without a limit, each abandoned attempt would keep a slot. */
const SLOT_TIMEOUT_MS = 10_000;
const CLOSE_TIMEOUT_MS = 1_000;
const POOLER_ADVICE =
  'If this address is a pooler such as PgBouncer, connect the tail to Postgres itself, with --direct-url or the option "connection".';
/** https://www.postgresql.org/docs/current/errcodes-appendix.html */
const ADVICE_BY_ERROR_CODE: Readonly<Record<string, string>> = {
  // A pooler rejects a replication connection, or opens an ordinary one that does not know the commands.
  '08P01': POOLER_ADVICE,
  '42601': POOLER_ADVICE,
  '42501': 'Grant the right with "alter role NAME replication".',
  '55P03': 'A replication slot cannot be created until the open write transactions end.',
};

/** Reports commits until the connection ends or `signal` is aborted. Returns the reason, and never rejects. */
export async function streamCommits(streamOptions: StreamOptions, signal: AbortSignal): Promise<unknown> {
  const replicationLibrary = await import('pg-logical-replication').catch(() => undefined);
  if (replicationLibrary === undefined)
    return new Error('A package is missing. Run "npm install pg-logical-replication".');
  if (signal.aborted) return signal.reason;
  const { config, schema, clock } = streamOptions;
  const settings = {
    application_name: 'pubsub-guarantees tail',
    connectionTimeoutMillis: HANDSHAKE_TIMEOUT_MS,
    ...config,
    // A pool's `options.password` is not enumerable, so the spread drops it.
    ...('password' in config && { password: config.password as string }),
  };
  const service = new replicationLibrary.LogicalReplicationService(settings, {
    acknowledge: { auto: false, timeoutSeconds: 0 },
  });
  // A streaming connection accepts no queries, so a second one reads the server's settings.
  let settingsClient: Client | undefined;
  const endController = new AbortController();
  const endStream = (reason: unknown): void => endController.abort(reason);
  const removeAbortHandler = onAbort(signal, () => endStream(signal.reason));
  let hasInsert = false;
  service.on('error', endStream);
  service.on('start', streamOptions.onStart);
  service.on('data', (_position: string, type: string) => {
    // Before version 15, Postgres also sends the commits of unrelated transactions.
    if (type === 'C' && hasInsert) streamOptions.onCommit();
    hasInsert = type === 'I' || (hasInsert && type !== 'C');
  });
  const plugin: Plugin = {
    name: 'pgoutput',
    options: {},
    async start(client, slot) {
      endController.signal.throwIfAborted();
      settingsClient = new (client.constructor as typeof Client)(settings).on('error', endStream);
      await settingsClient.connect();
      await checkNotStandby(settingsClient);
      await startReplication(client, slot, schema);
    },
    // The relay reads rows from the table, so only the type matters:
    // https://www.postgresql.org/docs/current/protocol-logicalrep-message-formats.html
    parse: (message) => message.toString('latin1', 0, 1),
  };
  service
    .subscribe(plugin, `outbox_tail_${randomBytes(8).toString('hex')}`)
    .then(() => endStream(new Error('Postgres ended the replication stream.')), endStream);
  await confirmPositions(service, clock, endController, async (position) => {
    if (settingsClient === undefined) return;
    // A reload can change the setting at any time.
    await checkNotStandby(settingsClient);
    await service.acknowledge(position, true);
  });
  removeAbortHandler();
  // A failed close leaves nothing to clean up, because the slot ends with the connection.
  await resultOrTimeout(
    clock,
    CLOSE_TIMEOUT_MS,
    new AbortController().signal,
    Promise.all([service.stop(), settingsClient?.end()]),
  ).catch(() => {});
  return withAdvice(endController.signal.reason);
}

/** Resolves when the stream ends. A replication connection accepts no query parameters. */
async function startReplication(client: Client, slot: string, schema: string): Promise<void> {
  const publication = `${schema}_tail`;
  const { rows } = await client.query<{ level: string; published: boolean }>(
    `select current_setting('wal_level') as level, exists (select from pg_publication_tables
      where pubname = ${client.escapeLiteral(publication)} and schemaname = ${client.escapeLiteral(schema)}
        and tablename = 'outbox_row') as published`,
  );
  const [{ level, published } = {}] = rows;
  if (level !== 'logical')
    throw new Error(
      `wal_level is ${level}. Set it to logical and restart Postgres. On Cloud SQL, turn on the flag cloudsql.logical_decoding instead, and on AlloyDB alloydb.logical_decoding.`,
    );
  if (!published)
    throw new Error(
      `The publication is missing. Run: create publication ${quote(publication)} for table ${quote(schema)}.outbox_row with (publish = 'insert')`,
    );
  await client.query(`set lock_timeout = ${SLOT_TIMEOUT_MS}; set wal_sender_timeout = ${SILENCE_TIMEOUT_MS}`);
  await client.query(`CREATE_REPLICATION_SLOT ${slot} TEMPORARY LOGICAL pgoutput NOEXPORT_SNAPSHOT`);
  await client.query(
    `START_REPLICATION SLOT ${slot} LOGICAL 0/0 (proto_version '1', publication_names ${client.escapeLiteral(quote(publication))})`,
  );
}

/**
 * Confirms the position of the latest heartbeat and requests the next heartbeat, until `endController` is aborted. Heartbeats
 * also advance past the changes of other tables, so a quiet outbox retains no WAL.
 */
async function confirmPositions(
  service: LogicalReplicationService,
  clock: Clock,
  endController: AbortController,
  confirmPosition: (position: string) => Promise<void>,
): Promise<void> {
  let position = '0/0';
  let silentMs = 0;
  let isConfirming = false;
  service.on('data', () => void (silentMs = 0));
  service.on('heartbeat', (latestPosition: string, _sentAt: number, isUrgent: boolean) => {
    position = latestPosition;
    silentMs = 0;
    // A server that shuts down waits until its exact position is confirmed, but the library confirms one byte more.
    // Disconnecting releases the server. It sends no other urgent heartbeats while the pings arrive.
    if (isUrgent) endController.abort(new Error('Postgres is shutting down, or did not receive the pings.'));
  });
  for (;;) {
    await sleep(clock, PING_INTERVAL_MS, endController.signal);
    silentMs += PING_INTERVAL_MS;
    if (silentMs >= SILENCE_TIMEOUT_MS)
      endController.abort(new Error(`Postgres did not respond within ${SILENCE_TIMEOUT_MS / 1_000} s.`));
    if (endController.signal.aborted) return;
    if (isConfirming) continue;
    isConfirming = true;
    // Not awaited, so that a check without a reply counts as silence.
    confirmPosition(position).then(
      () => (isConfirming = false),
      (error: unknown) => endController.abort(error),
    );
  }
}

function withAdvice(error: unknown): unknown {
  if (!(error instanceof Error && 'code' in error)) return error;
  const advice = ADVICE_BY_ERROR_CODE[String(error.code)];
  return advice === undefined ? error : new Error(`${error.message}. ${advice}`);
}
