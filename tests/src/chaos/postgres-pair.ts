/** A Postgres primary with a synchronous hot standby, so that a promotion loses no confirmed commit. */
import { execFile } from 'node:child_process';
import { rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import pg from 'pg';
import { until } from 'pubsub-guarantees-emulator';
import { postgresBinaries, type RunningPostgres, startPostgres } from '../support/postgres-server.ts';

export type Closable = Readonly<{ close(): Promise<unknown> }>;
/** Registers a started resource to be closed at the end of the run. */
export type Own = <Resource extends Closable>(resource: Resource) => Resource;

export async function startPostgresPair(own: Own) {
  const [binaries] = postgresBinaries();
  if (binaries === undefined) throw new Error('The chaos run needs Postgres on this machine.');
  const primary = own(await startPostgres(binaries));
  const standby = own(await startPostgres(binaries));
  await standby.kill();
  const data = join(standby.directory, 'data');
  const { uid, gid } = await stat(data);
  await rm(data, { recursive: true });
  const { host, port, user } = primary.config;
  await promisify(execFile)(
    join(binaries.folder, 'pg_basebackup'),
    [
      '-h',
      host,
      '-p',
      String(port),
      '-U',
      user,
      '-D',
      data,
      '--write-recovery-conf',
      '--checkpoint=fast',
      '--no-sync',
    ],
    { uid, gid, cwd: standby.directory, timeout: 120_000 },
  );
  await standby.restart();
  await query(primary, `alter system set synchronous_standby_names = '*'`);
  await query(primary, 'select pg_reload_conf()');
  const isSynchronous = async () =>
    (await query(primary, `select from pg_stat_replication where sync_state = 'sync'`)).length > 0;
  await until(isSynchronous, 'the standby is synchronous');

  let current = primary;
  return {
    config: primary.config,
    port: (): number => current.port,
    query: <Row extends object>(text: string) => query<Row>(current, text),
    async promote(): Promise<void> {
      await primary.kill();
      const [row] = await query<{ promoted: boolean }>(standby, 'select pg_promote() as promoted');
      if (row?.promoted !== true) throw new Error('The standby was not promoted.');
      current = standby;
    },
  };
}

async function query<Row extends object>({ config }: RunningPostgres, text: string): Promise<Row[]> {
  const client = new pg.Client({ ...config, connectionTimeoutMillis: 30_000, query_timeout: 90_000 });
  await client.connect();
  try {
    return (await client.query<Row>(text)).rows;
  } finally {
    await client.end();
  }
}
