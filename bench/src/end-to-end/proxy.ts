/**
 * Compares the CPU time of the packaged proxy and `pipeline` function on the same messages. As in a deployment, only the
 * proxy verifies the token of each push. Neither side uses TLS or sends a token.
 *
 * The proxy needs more CPU time, because it receives through the Fetch API's objects and cannot batch its requests.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { type Stack, systemClock, until } from 'pubsub-guarantees-emulator';
import { started } from 'pubsub-guarantees-packaging/started';
import { createTokenSigner } from '../../../emulator/src/identity.ts';
import { PROXY } from '../../../packaging/src/deployables.ts';
import { deployedFiles, writePackage } from '../../../packaging/src/package.ts';
import { AUDIENCE, CALLER, serveKeys, stackEnvironment, subscriberEnvironment } from '../app/environment.ts';
import { compare } from '../app/program.ts';
import { cpuMs } from '../cold-start/first-response.ts';
import { limits } from '../limits.ts';
import { meterFirestore, STORE_DELAY_MS } from '../metered-firestore.ts';
import { type Attributes, createPusher, DEPLOYED_CONCURRENCY, numbered } from '../pushes.ts';
import { DELAY_VARIABLES, packageAndStartStack, startSubject } from './functions.ts';

const ROOT = join(import.meta.dirname, '../../..');
const SUBSCRIBER = 'incoming-sub';
const ROUNDS = 6;
const MESSAGES = 2_000;
const LOADS: Readonly<Record<string, Attributes>> = {
  '50 keys': numbered(50),
  'no key': (index, run) => ({ dedupId: `${run}-${index}` }),
};

/** `measure` pushes new messages, and returns the CPU milliseconds per message. */
type MeasuredProxy = AsyncDisposable &
  Readonly<{ measure(count: number, attributes: Attributes): Promise<number> }>;

export async function proxyBench(print: (line: string) => void, size: number): Promise<object> {
  const { folder } = await writePackage(
    await deployedFiles(ROOT, PROXY),
    PROXY.name,
    join(ROOT, 'build/bench'),
  );
  const stack = await packageAndStartStack();
  const count = Math.ceil(MESSAGES * size);
  const { atMost, missed } = limits(print);
  const figures: Record<string, object> = {};
  print(`${DEPLOYED_CONCURRENCY} pushes in flight, ${STORE_DELAY_MS} ms a Firestore call`);
  try {
    await using firestore = await meterFirestore(stack.addresses.firestore);
    const env = { ...DELAY_VARIABLES, FIRESTORE_EMULATOR_HOST: firestore.address };
    for (const [name, attributes] of Object.entries(LOADS)) {
      await using proxy = await startProxy(folder, { ...stack.addresses, firestore: firestore.address });
      await using pipeline = await startSubject({ name, target: 'pipeline', env, attributes }, stack);
      const comparison = await compare(
        Math.ceil(ROUNDS * size),
        () => proxy.measure(count, attributes),
        async () => (await pipeline.push(count, DEPLOYED_CONCURRENCY)).cpuMs,
      );
      print(
        `${name}: ${comparison.oursMs} ms CPU per message in the proxy, ${comparison.controlMs} ms in pipeline`,
      );
      atMost(`${name}, CPU time ÷ pipeline`, comparison.ratio, 1.5);
      figures[name] = comparison;
    }
    return { size, ...figures, missed: missed() };
  } finally {
    await stack.close();
  }
}

async function startProxy(folder: string, addresses: Stack['addresses']): Promise<MeasuredProxy> {
  let calls = 0;
  const endpoint = createServer((request, response) => {
    calls += 1;
    request.resume().once('end', () => response.writeHead(204).end());
  }).listen(0, '127.0.0.1');
  await once(endpoint, 'listening');
  const signer = createTokenSigner(systemClock());
  const keys = await serveKeys(signer.jwks());
  const proxy = await started({
    folder,
    env: {
      ...stackEnvironment(addresses),
      ...subscriberEnvironment(SUBSCRIBER, { once: true, inOrder: true, later: true, serviceUrl: AUDIENCE }),
      ...keys.environment,
      NODE_ENV: 'production',
      NODE_OPTIONS: `--import=${import.meta.resolve('../programs/loopback.ts')}`,
      PUSH_URL: `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`,
    },
  });
  const token = signer.token({ audience: AUDIENCE, email: CALLER });
  const push = createPusher(`${proxy.url}/?subscription=${SUBSCRIBER}`, SUBSCRIBER, token);
  return {
    async measure(count, attributes) {
      const [total, cpuBefore] = [calls + count, await cpuMs(proxy)];
      await push(count, DEPLOYED_CONCURRENCY, attributes);
      // A held message is acknowledged before it is posted.
      await until(() => calls === total, 'the proxy has posted each message once');
      return ((await cpuMs(proxy)) - cpuBefore) / count;
    },
    async [Symbol.asyncDispose]() {
      await proxy.close();
      keys.close();
      endpoint.close();
    },
  };
}
