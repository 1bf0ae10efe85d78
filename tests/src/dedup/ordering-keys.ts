/** Runs a `dedup` function with `orderingKeys` on the local stack. A message's text is `KEY:NUMBER`. */
import type { TestContext } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { clientOf, project } from '../../../emulator/src/commands/dev/fixture.ts';
import { type DevStack, startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';

type OrderedDedup = Readonly<{
  stack: DevStack;
  publish: (orderingKey: string, numbers: readonly number[]) => Promise<unknown>;
  /** Waits until the function has forwarded `count` distinct messages. Resolves to its whole output, with any copies. */
  receive: (count: number) => Promise<readonly string[]>;
}>;

/** The claims are in Firestore unless you pass `redisUrl`. */
export async function startOrderedDedup(t: TestContext, redisUrl?: string): Promise<OrderedDedup> {
  const yaml = `
${redisUrl === undefined ? '' : 'stores: { redis: {} }'}
functions:
  entries:
    kind: dedup
    from: accounts
    to: unique
    orderingKeys: true
    store: ${redisUrl === undefined ? 'firestore' : 'redis'}
    env: { DEDUP_LEASE: 5s }
subscribers:
  ledger: { topic: unique, orderingKeys: true }
`;
  const stack = await startDevStack(loadConfig(project(t, yaml).path('pubsub-guarantees.yaml')), {
    redisUrl,
  });
  t.after(() => stack.close());
  const { request, pull } = clientOf(stack.environment);
  const received: string[] = [];
  return {
    stack,
    publish(orderingKey, numbers) {
      const messages = textsOf(orderingKey, numbers).map((dedupId) => ({
        data: btoa(dedupId),
        attributes: { dedupId },
        orderingKey,
      }));
      return request(`v1/projects/${stack.addresses.project}/topics/accounts:publish`, { messages });
    },
    receive: (count) =>
      until(
        async () => {
          received.push(...(await pull('ledger')));
          return new Set(received).size >= count && received;
        },
        () => `${count} messages are forwarded, and not only ${new Set(received).size}`,
        50,
      ),
  };
}

export const textsOf = (key: string, numbers: readonly number[]): string[] =>
  numbers.map((number) => `${key}:${number}`);
