/** Reads a server's state with `INFO`, which managed services such as Memorystore allow although they block `CONFIG`. */
import type { Cluster, Redis } from 'ioredis';

type RedisInfo = Readonly<Record<string, string>>;

export const infoFields = (reply: string): RedisInfo =>
  Object.fromEntries([...reply.matchAll(/^(\w+):(.*)$/gm)].map(([, name = '', value = '']) => [name, value]));

/** The fields of one section. For a cluster, memory, eviction and durability each come from the worst primary. */
export async function readInfo(redis: Redis | Cluster, section: string): Promise<RedisInfo> {
  const primaries = redis.isCluster ? (redis as Cluster).nodes('master') : [redis];
  const all = await Promise.all(primaries.map(async (primary) => infoFields(await primary.info(section))));
  const [fullest] = all.toSorted((left, right) => memoryShare(right) - memoryShare(left));
  const evicting = all.find((info) => info['maxmemory_policy'] !== 'noeviction');
  const volatile = all.find((info) => info['aof_enabled'] === '0' && info['connected_slaves'] === '0');
  const evictionPolicy = evicting?.['maxmemory_policy'];
  return {
    ...fullest,
    ...(evictionPolicy !== undefined && { maxmemory_policy: evictionPolicy }),
    ...(volatile !== undefined && { aof_enabled: '0', connected_slaves: '0' }),
  };
}

const memoryShare = (info: RedisInfo): number =>
  Number(info['maxmemory']) > 0 ? Number(info['used_memory']) / Number(info['maxmemory']) : 0;
