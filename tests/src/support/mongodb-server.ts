/** Starts a real MongoDB for a test. Each server has its own loopback port and data folder. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Document, MongoClient } from 'mongodb';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { end } from './child-processes.ts';

export type RunningMongodb = Readonly<{
  /** The port of the first member. */
  port: number;
  url: string;
  /** Kills the primary with SIGKILL. With several members, resolves after a new primary is elected. */
  kill(): Promise<void>;
  /** Starts the killed member again on the same data and port, and resolves when the set has a primary. */
  restart(): Promise<void>;
  close(): Promise<void>;
}>;

export const NO_MONGOD = 'no mongod on the PATH';
export const hasMongod = (): boolean => spawnSync('mongod', ['--version'], { stdio: 'ignore' }).status === 0;

export const mongodbUrl = (port: number): string => `mongodb://127.0.0.1:${port}/test?directConnection=true`;

/** The election timings are a fifth of MongoDB's defaults, so that a failover is faster in tests. */
const ELECTIONS = { electionTimeoutMillis: 2_000, heartbeatIntervalMillis: 400 };

/** Starts a replica set of `size` members. */
export async function startMongodb(flags: readonly string[] = [], size = 1): Promise<RunningMongodb> {
  const servers: Awaited<ReturnType<typeof startMongod>>[] = [];
  const close = async (): Promise<void> => void (await Promise.all(servers.map((server) => server.close())));
  const primary = () =>
    until(async () => {
      const hellos = await Promise.all(servers.map((server) => server.hello()));
      return servers.find((_, index) => hellos[index]?.['isWritablePrimary'] === true);
    }, 'the replica set has a primary');
  try {
    const start = () => startMongod(['--replSet=test', ...flags]);
    const { port, url } = (servers[0] = await start());
    while (servers.length < size) servers.push(await start());
    const hosts = servers.map((server) => `127.0.0.1:${server.port}`);
    const members = hosts.map((host, _id) => ({ _id, host }));
    await ask(url, { replSetInitiate: { _id: 'test', members, settings: ELECTIONS } }, 60_000);
    let killed = await primary();
    return {
      port,
      url: size === 1 ? url : `mongodb://${hosts.join(',')}/test?replicaSet=test`,
      async kill() {
        killed = await primary();
        await killed.kill();
        if (size > 1) await primary();
      },
      async restart() {
        await killed.restart();
        await primary();
      },
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Starts one server. It is standalone unless `flags` name a replica set. */
export async function startMongod(flags: readonly string[] = []) {
  const directory = await mkdtemp(join(tmpdir(), 'mongodb-'));
  const port = await freePort();
  const url = mongodbUrl(port);
  const all = [
    `--dbpath=${directory}`,
    `--port=${port}`,
    '--bind_ip=127.0.0.1',
    '--nounixsocket',
    '--wiredTigerCacheSizeGB=0.25',
    '--setParameter=diagnosticDataCollectionEnabled=false',
    ...flags,
  ];
  /** Resolves to undefined if the server does not respond. */
  const hello = () => ask(url, { hello: 1 }, 1_000).catch(() => undefined);
  const start = async (): Promise<ChildProcess> => {
    const child = spawn('mongod', all, { stdio: 'ignore' });
    const answers = () => {
      if (child.exitCode !== null || child.signalCode !== null) throw new Error('mongod ended at its start');
      return hello();
    };
    await until(answers, 'mongod answers').catch(async (error: unknown) => {
      await end(child);
      throw error;
    });
    return child;
  };
  let server = await start();
  return {
    port,
    url,
    hello,
    kill: () => end(server),
    async restart() {
      await end(server);
      server = await start();
    },
    async close() {
      await end(server);
      await rm(directory, { recursive: true, force: true });
    },
  };
}

async function ask(url: string, command: Document, serverSelectionTimeoutMS: number): Promise<Document> {
  const client = new MongoClient(url, { serverSelectionTimeoutMS, minHeartbeatFrequencyMS: 100 });
  try {
    return await client.db('admin').command(command);
  } finally {
    await client.close();
  }
}
