/**
 * A Redis cluster for tests: three masters on the loopback interface, each with a third of the slots, joined with
 * CLUSTER MEET. It has no persistence, and is stopped by its process IDs.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Cluster, Redis } from 'ioredis';
import { freePorts } from '../../../emulator/src/free-ports.ts';
import { startRedis } from './redis-server.ts';

export type RunningCluster = Readonly<{
  ports: readonly number[];
  connect(): Cluster;
  /** Joins the second master to a cluster of one node, and moves some slots to it with their keys. */
  addShard(): Promise<void>;
  close(): Promise<void>;
}>;

const MASTERS = 3;
const SLOTS = 16_384;
/** Moving thousands of slots at once can stall a server until its clients reconnect, which would hide a fault. */
const MOVED_SLOTS = 1_024;
const TURNS = 2_400;

/** Only the first `shards` masters join the cluster. */
export async function startRedisCluster(shards = MASTERS): Promise<RunningCluster> {
  const free = await freePorts(2 * MASTERS);
  const ports = free.slice(0, MASTERS);
  const busPorts = free.slice(MASTERS);
  const directory = await mkdtemp(join(tmpdir(), 'redis-cluster-'));
  const servers = await Promise.all(
    ports.map((port, index) =>
      startRedis(port, [
        '--cluster-enabled',
        'yes',
        '--cluster-port',
        String(busPorts[index]),
        '--cluster-config-file',
        join(directory, `${port}.conf`),
      ]),
    ),
  );
  const close = async (): Promise<void> => {
    await Promise.all(servers.map((server) => server.close()));
    await rm(directory, { recursive: true, force: true });
  };
  const clients = ports.slice(0, shards).map((port) => new Redis(port, '127.0.0.1'));
  try {
    await Promise.all(clients.map((client, index) => giveSlots(client, index, shards)));
    const [first, ...others] = clients;
    for (const index of others.keys()) {
      await first?.call(
        'CLUSTER',
        'MEET',
        '127.0.0.1',
        String(ports[index + 1]),
        String(busPorts[index + 1]),
      );
    }
    for (const client of clients) await agreed(client);
  } catch (error) {
    await close();
    throw error;
  } finally {
    for (const client of clients) client.disconnect();
  }
  return {
    ports,
    connect: () => new Cluster(ports.map((port) => ({ port, host: '127.0.0.1' }))).on('error', () => {}),
    addShard: () => addShard(Number(ports[0]), Number(ports[1]), Number(busPorts[1])),
    close,
  };
}

async function addShard(sourcePort: number, port: number, busPort: number): Promise<void> {
  const [source, target] = [new Redis(sourcePort, '127.0.0.1'), new Redis(port, '127.0.0.1')];
  const setSlots = (node: Redis, state: string, id: string) =>
    Promise.all(
      Array.from({ length: MOVED_SLOTS }, (_, slot) => node.call('CLUSTER', 'SETSLOT', slot, state, id)),
    );
  try {
    await source.call('CLUSTER', 'MEET', '127.0.0.1', port, busPort);
    await agreed(target);
    const [sourceId, targetId] = [await source.cluster('MYID'), await target.cluster('MYID')];
    await setSlots(target, 'IMPORTING', sourceId);
    await setSlots(source, 'MIGRATING', targetId);
    for (const key of await source.keys('*'))
      if ((await source.cluster('KEYSLOT', key)) < MOVED_SLOTS)
        await source.migrate('127.0.0.1', port, key, 0, 60_000);
    for (const node of [target, source]) await setSlots(node, 'NODE', targetId);
  } finally {
    for (const node of [source, target]) node.disconnect();
  }
}

async function giveSlots(client: Redis, index: number, shards: number): Promise<void> {
  // Gives each master a different epoch, so that they have no epoch collision to resolve.
  await client.call('CLUSTER', 'SET-CONFIG-EPOCH', String(index + 1));
  const first = Math.ceil((index * SLOTS) / shards);
  const last = Math.ceil(((index + 1) * SLOTS) / shards) - 1;
  await client.call('CLUSTER', 'ADDSLOTSRANGE', String(first), String(last));
}

async function agreed(client: Redis): Promise<void> {
  for (let turn = 0; turn < TURNS; turn += 1) {
    const text = String(await client.call('CLUSTER', 'INFO'));
    if (/cluster_state:ok/.test(text) && /cluster_slots_ok:16384/.test(text)) return;
    await pause(50);
  }
  throw new Error('the masters of the cluster did not agree within two minutes');
}
