/**
 * Compares programs that use `guarantees()` with hand-written ones. Each runs in its own process, and only that
 * process's CPU time counts. This process runs the servers. It needs Linux.
 */
import type { JsonWebKey } from 'node:crypto';
import { migrateOutbox } from 'pubsub-guarantees/outbox/postgres';
import { seedFrom, startStack } from 'pubsub-guarantees-emulator';
import { buildPrograms } from '../build-programs.ts';
import { openGround, type Print } from '../jobs/postgres-setup.ts';
import { type Limits, limits } from '../limits.ts';
import {
  type Environment,
  QUEUE,
  serveKeys,
  stackEnvironment,
  subscriberEnvironment,
} from './environment.ts';
import { compare, type Comparison, type Program, startProgram, usageDuring } from './program.ts';
import { compareStartup } from './startup.ts';
import { type Servers, type Setup, startSubscriber, type Subscriber } from './subscribers.ts';

const ROUNDS = 6;
const STARTUP_ROUNDS = 12;
const TRICKLE_PER_SECOND = 18;
const LARGE_MESSAGE_BYTES = 10_000;
const DELIVERIES = ['pull', 'push'] as const;
const SEED = {
  topics: {
    orders: {},
    started: { subscriptions: ['started'] },
    'started-return': { subscriptions: ['started-return'] },
  },
  queues: [QUEUE],
};

type Bench = Servers &
  Readonly<{
    print: Print;
    atMost: Limits['atMost'];
    /** Applies `--size` to a count. */
    scale(count: number): number;
    /** Prints a comparison, and checks its ratio if it has a limit. */
    report(what: string, comparison: Comparison, limit?: number): void;
  }>;

const PARTS = { startup, receiving, publishing, transactions, clockReads, memory } as const;

/** The variable PARTS selects parts by name, for example `startup,memory`. */
export async function appBench(print: Print, size: number): Promise<object> {
  await buildPrograms();
  const stack = await startStack({ seed: seedFrom(SEED), appEngine: 'http://127.0.0.1:9' });
  const jwks = await fetch(`${stack.addresses.control}/oidc/jwks`);
  const keys = await serveKeys((await jwks.json()) as { keys: JsonWebKey[] });
  const checks = limits(print);
  const figures: Record<string, unknown> = {};
  const bench: Bench = {
    stack,
    environment: stackEnvironment(stack.addresses),
    keys: keys.environment,
    print,
    scale: (count) => Math.ceil(count * size),
    atMost(what, value, limit) {
      figures[what] = value;
      checks.atMost(what, value, limit);
    },
    report(what, comparison, limit) {
      figures[what] = comparison;
      const text = `${what}, ${comparison.oursMs} ms ÷ ${comparison.controlMs} ms`;
      if (limit === undefined) print(`       ${text}: ${comparison.ratio.toFixed(2)}`);
      else checks.atMost(text, comparison.ratio, limit);
    },
  };
  try {
    for (const [name, run] of Object.entries(PARTS)) {
      if (process.env['PARTS']?.split(',').includes(name) === false) continue;
      await run(bench);
      await stack.reset();
    }
    return { size, figures, missed: checks.missed() };
  } finally {
    keys.close();
    await stack.close();
  }
}

async function startup({ environment, scale, report }: Bench): Promise<void> {
  const measure = (name: 'root' | 'app' | 'subscriber') =>
    compareStartup(name, environment, scale(STARTUP_ROUNDS));
  report('import the root', await measure('root'), 0.45);
  report('import app', await measure('app'), 1.45);
  report('start a subscriber with once and later', await measure('subscriber'), 1.55);
}

async function receiving(bench: Bench): Promise<void> {
  const { scale, report } = bench;
  const measure = async (setup: Setup, count: number, perSecond?: number): Promise<Comparison> => {
    await using ours = await startSubscriber('app', setup, bench);
    await using control = await startSubscriber('bare', setup, bench);
    // A trickle would take minutes to warm up the compiler.
    if (perSecond !== undefined) for (const side of [ours, control]) await side.drain(scale(2_000));
    const cpuMsOf = (side: Subscriber) => async (): Promise<number> => {
      const { cpuMs, handled } = await (perSecond
        ? side.trickle(scale(count), perSecond)
        : side.drain(scale(count)));
      return cpuMs / handled;
    };
    return await compare(scale(ROUNDS), cpuMsOf(ours), cpuMsOf(control));
  };
  // This has no limit, because the client's defaults hold more messages and acknowledge them later.
  report('plain subscriber, pull', await measure({ delivery: 'pull' }, 30_000));
  const sameFlowControl = await measure({ delivery: 'pull', hasSameFlowControl: true }, 30_000);
  report('plain subscriber, pull, with the same flow control', sameFlowControl, 2);
  report('plain subscriber, push', await measure({ delivery: 'push' }, 5_000), 2);
  for (const delivery of DELIVERIES)
    report(`once with a backlog, ${delivery}`, await measure({ delivery, once: true }, 3_000), 0.8);
  report(
    `once at ${TRICKLE_PER_SECOND} messages a second, pull`,
    await measure({ delivery: 'pull', once: true }, 90, TRICKLE_PER_SECOND),
  );
}

/** `calls` is the size of one round, and `limit` is the target for the ratio of CPU times. */
type OperationLoad = Readonly<{ inFlight: number; calls: number; limit: number }>;

/** Compares `app-NAME` with `bare-NAME`. */
async function compareOperations(
  { environment, scale, report }: Bench,
  { name, what }: Readonly<{ name: string; what: string }>,
  loads: readonly OperationLoad[],
  variables: Environment = {},
): Promise<void> {
  const env = { ...environment, ...subscriberEnvironment('unused', {}), ...variables };
  await using ours = await startProgram(`app-${name}`, env);
  await using control = await startProgram(`bare-${name}`, env);
  for (const { inFlight, calls, limit } of loads) {
    const count = scale(calls);
    const cpuMsOf = (side: Program) => async (): Promise<number> =>
      (await usageDuring(side, count, () => side.usage({ count, inFlight }))).cpuMs / count;
    report(
      `${what}, ${inFlight} at a time`,
      await compare(scale(ROUNDS), cpuMsOf(ours), cpuMsOf(control)),
      limit,
    );
  }
}

function publishing(bench: Bench): Promise<void> {
  const loads = [
    { inFlight: 1_000, calls: 30_000, limit: 2 },
    { inFlight: 20, calls: 4_000, limit: 2 },
    { inFlight: 1, calls: 200, limit: 2 },
  ];
  return compareOperations(bench, { name: 'publisher', what: 'app.publish' }, loads);
}

async function transactions(bench: Bench): Promise<void> {
  const ground = await openGround(bench.print);
  if (ground === undefined) return;
  try {
    await migrateOutbox(ground.pool);
    for (const table of ['orders', 'outbox'])
      await ground.pool.query(`create table ${table} (id bigserial primary key, body jsonb not null)`);
    const loads = [
      { inFlight: 10, calls: 1_500, limit: 3 },
      { inFlight: 1, calls: 200, limit: 1.5 },
    ];
    const subject = { name: 'transaction', what: 'app.transaction on Postgres' };
    await compareOperations(bench, subject, loads, { POSTGRES: JSON.stringify(ground.config) });
  } finally {
    await ground.close();
  }
}

async function clockReads(bench: Bench): Promise<void> {
  for (const delivery of DELIVERIES) {
    await using subscriber = await startSubscriber('app', { delivery, isDev: true }, bench);
    const usage = await subscriber.drain(bench.scale(10_000));
    bench.atMost(`clock reads per message under dev, ${delivery}`, usage.clockReads / usage.handled, 0.05);
  }
}

/** With `once`, the subscriber is slower than the server, so only flow control limits the messages that it holds. */
async function memory(bench: Bench): Promise<void> {
  for (const delivery of DELIVERIES) {
    const peakMb = async (count: number): Promise<number> => {
      await using subscriber = await startSubscriber('app', { delivery, once: true }, bench);
      return (await subscriber.drain(bench.scale(count), LARGE_MESSAGE_BYTES)).peakMb;
    };
    const [small, large] = [await peakMb(5_000), await peakMb(50_000)];
    const what = `peak memory with ten times the backlog, ${delivery}, ${Math.round(large)} MB ÷ ${Math.round(small)} MB`;
    bench.atMost(what, large / small, 1.5);
  }
}
