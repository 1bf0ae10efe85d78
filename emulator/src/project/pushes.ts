/**
 * Pushes to the apps of the test's process. A subscription pushes only while an app subscribes to it, so its messages
 * use no attempts before that, and a test may read it with another program.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import type { DevStack } from '../commands/dev/stack.ts';
import { type Config, deriveTopology } from '../../../deploy/src/config/index.ts';
import { subscriptionName } from '../stack/toolkit/topology.ts';

type Deliver = (request: Request) => Promise<Response>;

export type Pushes = Readonly<{
  isPushed(subscription: string): boolean;
  pushTo(subscription: string, deliver: Deliver): () => void;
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
  /** The apps of a subscription take turns, as the instances of a service do. The first gets the next push. */
  const targets = new Map([...ackDeadlines.keys()].map((name) => [name, new Set<Deliver>()]));

  async function respond(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    const url = new URL(incoming.url ?? '/', origin);
    const headers = incoming.headers as Record<string, string>;
    const request = new Request(url, { method: 'POST', headers, body: await buffer(incoming) });
    const candidates = targets.get(url.searchParams.get('subscription') ?? '') ?? new Set();
    const [deliver] = candidates;
    if (deliver === undefined) return void outgoing.writeHead(503).end();
    candidates.delete(deliver);
    candidates.add(deliver);
    outgoing.writeHead((await deliver(request)).status).end();
  }
  const server = createServer({ keepAliveTimeout: 0 }, (incoming, outgoing) => {
    respond(incoming, outgoing).catch(() => outgoing.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  return {
    isPushed: (subscription) => ackDeadlines.has(subscription),
    pushTo(subscription, deliver) {
      const [candidates, ackDeadlineSeconds] = [targets.get(subscription), ackDeadlines.get(subscription)];
      if (candidates === undefined || ackDeadlineSeconds === undefined)
        throw new Error(`The config file does not push ${subscription}.`);
      const pushEndpoint = `${origin}/?subscription=${encodeURIComponent(subscription)}`;
      if (candidates.add(deliver).size === 1)
        stack.looks.pubsub?.setTestPush(subscription, { pushEndpoint, ackDeadlineSeconds });
      return () => {
        candidates.delete(deliver);
        if (candidates.size === 0) stack.looks.pubsub?.setTestPush(subscription, undefined);
      };
    },
    close: async () => server.close().closeAllConnections(),
  };
}
