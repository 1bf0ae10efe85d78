/** Compares the CPU time per call of `runOnce` with that of the `dedup` middleware, on a real Redis. */
import { randomUUID } from 'node:crypto';
import { Redis } from 'ioredis';
import { ack } from 'pubsub-guarantees';
import { type ClaimStore, dedup, runOnce } from 'pubsub-guarantees/dedup';
import { redisClaims } from 'pubsub-guarantees/dedup/redis';
import { alternate } from '../alternate.ts';
import { limits } from '../limits.ts';
import { aContext, inLanes } from '../messages.ts';
import { startRedisIfInstalled } from '../servers/redis.ts';

const ROUNDS = 22;
const MAX_CPU_RATIO = 1.1;
/** Concurrent calls share Redis commands, so the library's own share of the CPU time is larger with 80. */
const LOADS = [
  { inFlight: 1, keys: 1_000 },
  { inFlight: 80, keys: 4_000 },
] as const;

/** Resolves with true if the work ran, and with false for a duplicate. */
type Call = (key: string) => Promise<boolean>;
type Load = Readonly<{ inFlight: number; keys: number }>;
type CpuMicros = Readonly<Record<'newKey' | 'duplicate', number>>;

export async function runOnceBench(print: (line: string) => void): Promise<object> {
  const server = await startRedisIfInstalled(print);
  if (server === undefined) return {};
  const redis = new Redis(server.port, '127.0.0.1');
  try {
    const claims = redisClaims(redis);
    const once = runOnce(claims, { consumer: 'bench' });
    const ours: Call = (key) => once(key, async () => {});
    const control = middlewareCall(claims);
    const { atMost, missed } = limits(print);
    const results: object[] = [];
    for (const load of LOADS) {
      const medians = await alternate(
        ROUNDS,
        () => measure(ours, load),
        () => measure(control, load),
      );
      const what = `CPU time of runOnce over dedup, ${load.inFlight} in flight`;
      atMost(`${what}, new key`, medians.ratio.newKey, MAX_CPU_RATIO);
      atMost(`${what}, duplicate`, medians.ratio.duplicate, MAX_CPU_RATIO);
      results.push({ inFlight: load.inFlight, ...medians });
    }
    return { results, missed: missed() };
  } finally {
    redis.disconnect();
    await server.close();
  }
}

/** Builds a message and a context for each call, as a receiver does. */
function middlewareCall(claims: ClaimStore): Call {
  const handler = dedup(claims)(async () => ack());
  return async (key) => {
    const message = {
      id: key,
      data: Buffer.from('{"order":17,"state":"paid"}'),
      attributes: { dedupId: key },
      publishTime: new Date(),
    };
    const outcome = await handler(message, aContext());
    if (outcome.kind !== 'ack') throw outcome.error;
    return outcome.reason !== 'duplicate';
  };
}

async function measure(call: Call, { inFlight, keys: count }: Load): Promise<CpuMicros> {
  const keys = Array.from({ length: count }, () => randomUUID());
  const cpuMicrosPerCall = async (shouldRun: boolean): Promise<number> => {
    const start = process.cpuUsage();
    await inLanes(keys, inFlight, () => async (key) => {
      if ((await call(key)) !== shouldRun)
        throw new Error(`The call for ${key} did not return ${shouldRun}.`);
    });
    const { user, system } = process.cpuUsage(start);
    return (user + system) / count;
  };
  return { newKey: await cpuMicrosPerCall(true), duplicate: await cpuMicrosPerCall(false) };
}
