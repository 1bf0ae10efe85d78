/**
 * Measures the README's subscriber, which has `once`, `inOrder` and `later`, as `deploy` runs it: in a service that
 * receives pushes and verifies their tokens. The control is the same program on a release. It needs Linux.
 *
 * The writes on one key depend on the machine. A stream runs up to 50 messages as one batch, and holds the waiting
 * pushes if that takes more than about a second. On a fast machine, almost no message is held.
 */
import { freePort, seedFrom, startStack, systemClock, until } from 'pubsub-guarantees-emulator';
import { createTokenSigner } from '../../../emulator/src/identity.ts';
import { alternate } from '../alternate.ts';
import { buildForRelease, buildPrograms, programPath } from '../build-programs.ts';
import { limits } from '../limits.ts';
import {
  meterFirestore,
  type MeteredFirestore,
  STORE_DELAY_MS,
  type StoreWork,
} from '../metered-firestore.ts';
import { type Attributes, createPusher, DEPLOYED_CONCURRENCY, numbered } from '../pushes.ts';
import {
  AUDIENCE,
  CALLER,
  type Environment,
  QUEUE,
  serveKeys,
  stackEnvironment,
  subscriberEnvironment,
  WAKE_QUEUE,
} from './environment.ts';
import { startProgram, usageDuring } from './program.ts';

const RELEASE = 'bf2af440';
const PROGRAM = 'app-in-order';
const SUBSCRIBER = 'billing';
const ROUNDS = 8;
const SEED = {
  topics: {
    orders: { subscriptions: [SUBSCRIBER] },
    [`${SUBSCRIBER}-return`]: { subscriptions: [`${SUBSCRIBER}-return`] },
    'dead-letters': {},
  },
  queues: [QUEUE, WAKE_QUEUE],
};

type Setup = Readonly<{ env: Environment; token: string; firestore: MeteredFirestore }>;
type Figures = StoreWork & Readonly<{ perSecond: number; cpuMs: number }>;
type Service = AsyncDisposable &
  Readonly<{ measure(count: number, ordering?: Attributes): Promise<Figures> }>;

export async function defaultSubscriber(print: (line: string) => void, size: number): Promise<object> {
  await buildPrograms();
  const releasedProgram = await buildForRelease(PROGRAM, RELEASE);
  const stack = await startStack({ seed: seedFrom(SEED), appEngine: 'http://127.0.0.1:9' });
  const signer = createTokenSigner(systemClock());
  const keys = await serveKeys(signer.jwks());
  try {
    await using firestore = await meterFirestore(stack.addresses.firestore);
    const env = {
      ...stackEnvironment({ ...stack.addresses, firestore: firestore.address }),
      ...subscriberEnvironment(SUBSCRIBER, { once: true, inOrder: true, later: true, serviceUrl: AUDIENCE }),
      ...keys.environment,
    };
    const setup = { env, firestore, token: signer.token({ audience: AUDIENCE, email: CALLER }) };
    await using current = await startService(programPath(PROGRAM), setup);
    await using released = await startService(releasedProgram, setup);
    const compareOn = async (load: string, messages: number, ordering?: Attributes) => {
      const count = Math.ceil(messages * size);
      const medians = await alternate(
        Math.ceil(ROUNDS * size),
        () => current.measure(count, ordering),
        () => released.measure(count, ordering),
      );
      print(`${load}: ${describe(medians.ours)}`);
      print(`${load}, ${RELEASE}: ${describe(medians.control)}`);
      return medians;
    };
    print(`${DEPLOYED_CONCURRENCY} pushes in flight, ${STORE_DELAY_MS} ms a Firestore call`);
    // One key comes last, because its few messages would not warm up the compiler.
    const noKey = await compareOn('no key', 3_000);
    const manyKeys = await compareOn('50 keys', 2_000, numbered(50));
    const oneKey = await compareOn('1 key', 240, numbered(1));

    const { atLeast, atMost, missed } = limits(print);
    atMost('store waits per message, 1 key', oneKey.ours.waits, 1.25);
    for (const [load, { ratio }] of Object.entries({ 'no key': noKey, '50 keys': manyKeys, '1 key': oneKey }))
      atLeast(`rate ÷ ${RELEASE}, ${load}`, ratio.perSecond, 0.95);
    return { size, noKey, manyKeys, oneKey, missed: missed() };
  } finally {
    keys.close();
    await stack.close();
  }
}

async function startService(path: string, { env, token, firestore }: Setup): Promise<Service> {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}/`;
  const program = await startProgram(PROGRAM, { ...env, PORT: String(port) }, path);
  await until(
    () =>
      fetch(url, { method: 'HEAD' }).then(
        () => true,
        () => false,
      ),
    'the service listens',
  );
  const push = createPusher(`${url}?subscription=${SUBSCRIBER}`, SUBSCRIBER, token);
  return {
    async measure(count, ordering) {
      const attributes: Attributes = (index, run) => ({
        dedupId: `order-${run}-${index}`,
        ...ordering?.(index, run),
      });
      const total = (await program.usage()).handled + count;
      const begun = performance.now();
      const { cpuMs } = await usageDuring(program, count, async () => {
        await push(count, DEPLOYED_CONCURRENCY, attributes);
        // A held message is acknowledged before it runs.
        await until(async () => (await program.usage()).handled >= total, 'every message has run');
      });
      const perSecond = (1_000 * count) / (performance.now() - begun);
      return { perSecond, cpuMs: cpuMs / count, ...firestore.take(count) };
    },
    [Symbol.asyncDispose]: () => program[Symbol.asyncDispose](),
  };
}

const describe = ({ perSecond, cpuMs, waits, writes }: Figures): string =>
  `${perSecond} messages/s, each with ${cpuMs} ms CPU, ${waits} store waits and ${writes} writes`;
