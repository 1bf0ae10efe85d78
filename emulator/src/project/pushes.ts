/**
 * Pushes to the apps of the test's process. A subscription pushes only while an app subscribes to it, so its messages
 * use no attempts before that, and a test may read it with another program.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import type { DevStack } from '../commands/dev/stack.ts';
import { type Config, deriveTopology } from '../config-loader/index.ts';
import { subscriptionName } from '../stack/toolkit/topology.ts';
import { callPubsub } from './topics.ts';

type Deliver = (request: Request) => Promise<Response>;

export type Pushes = Readonly<{
  isPushed(subscription: string): boolean;
  pushTo(subscription: string, deliver: Deliver): () => Promise<void>;
  close(): Promise<void>;
}>;

/** `config` is the user's file, with all of its services. */
export async function startPushes(stack: DevStack, config: Config): Promise<Pushes> {
  const ackDeadlines = new Map(
    deriveTopology(config)
      // The stack runs a service with `url` itself.
      .subscriptions.filter(({ pushToService }) => pushToService && !config.services[pushToService]?.url)
      .map(({ name, ackDeadlineSeconds }) => [
        subscriptionName(stack.topology.project, name),
        ackDeadlineSeconds,
      ]),
  );
  /** A target that is closing still gets the pushes that were sent before its subscription stopped pushing. */
  const targets = new Set<{ readonly subscription: string; readonly deliver: Deliver; isClosing: boolean }>();
  const targetsOf = (name: string | null) => [...targets].filter(({ subscription }) => subscription === name);
  const isRead = (name: string): boolean => targetsOf(name).some(({ isClosing }) => !isClosing);
  let requestCount = 0;

  async function respond(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    const url = new URL(incoming.url ?? '/', origin);
    const candidates = targetsOf(url.searchParams.get('subscription'));
    // Several apps take turns, as the instances of a service do.
    const target = candidates[(requestCount += 1) % candidates.length];
    const headers = incoming.headers as Record<string, string>;
    const response = await target?.deliver(
      new Request(url, { method: 'POST', headers, body: await buffer(incoming) }),
    );
    outgoing.writeHead(response?.status ?? 503).end();
  }
  const server = createServer({ keepAliveTimeout: 0 }, (incoming, outgoing) => {
    respond(incoming, outgoing).catch(() => outgoing.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  stack.pushHolds.neverSlow(origin);

  let updates = Promise.resolve();
  /** Never rejects. The updates run in the order of the calls, so that the last one wins. */
  function setPush(name: string, isOn: boolean): Promise<void> {
    const pushConfig = isOn ? { pushEndpoint: `${origin}/?subscription=${encodeURIComponent(name)}` } : {};
    const subscription = { pushConfig, ackDeadlineSeconds: ackDeadlines.get(name) };
    updates = updates
      .then(() =>
        callPubsub(stack, 'PATCH', name, { subscription, updateMask: 'pushConfig,ackDeadlineSeconds' }),
      )
      .catch((error: Error) => void process.stderr.write(`Could not update ${name}: ${error.message}\n`));
    return updates;
  }

  return {
    isPushed: (subscription) => ackDeadlines.has(subscription),
    pushTo(subscription, deliver) {
      if (!isRead(subscription)) void setPush(subscription, true);
      const target = { subscription, deliver, isClosing: false };
      targets.add(target);
      return async () => {
        target.isClosing = true;
        if (!isRead(subscription)) await setPush(subscription, false);
        targets.delete(target);
      };
    },
    async close() {
      await updates;
      server.close().closeAllConnections();
    },
  };
}
