/**
 * The test environment of a Pub/Sub case: a server, the real client, plain gRPC calls and a clock.
 *
 * The embedded server's clock follows real time, and `pass` advances it. On Google's emulator, each case has its own
 * project and `pass` sleeps.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { PubSub } from '@google-cloud/pubsub';
import { createTokenSigner } from '../../../../../emulator/src/identity.ts';
import { manualClock } from '../../../../../emulator/src/time/manual-clock.ts';
import { startPubsub } from '../../../../../emulator/src/pubsub/index.ts';
import type { ReceivedMessage } from '../../../../../emulator/src/pubsub/wire.ts';
import type { World } from '../case.ts';
import { type Calls, connect, type Connection, throughClient } from './calls.ts';
import { startEndpoint, type Answering, type Endpoint } from './endpoint.ts';

/** Any subset of a request's fields. The proto loader validates them. */
export type Fields = Readonly<Record<string, unknown>>;
type Jwks = Readonly<{ keys: readonly object[] }>;

export type PubsubWorld = World &
  Calls &
  Readonly<{
    /** The real client. */
    pubsub: PubSub;
    project: string;
    topic(id: string): string;
    subscription(id: string): string;
    snapshot(id: string): string;
    /** Creates the topic if it is missing, and then the subscription. IDs need at least three characters. */
    create(topic: string, subscription: string, options?: Fields): Promise<void>;
    /** Publishes the messages in one request and returns their IDs. A string is used as the message data. */
    publish(topic: string, ...messages: readonly (string | Fields)[]): Promise<string[]>;
    /** Pulls the messages that are available now, without waiting. */
    pull(subscription: string, maxMessages?: number): Promise<ReceivedMessage[]>;
    /** Pulls until `count` messages have arrived or 120 pulls were empty. */
    receive(subscription: string, count: number): Promise<ReceivedMessage[]>;
    ack(subscription: string, ...received: readonly ReceivedMessage[]): Promise<void>;
    modify(subscription: string, seconds: number, ...received: readonly ReceivedMessage[]): Promise<void>;
    nack(subscription: string, ...received: readonly ReceivedMessage[]): Promise<void>;
    /** Milliseconds since the epoch, on the server's clock. */
    now(): number;
    /** Advances the server's clock. */
    pass(milliseconds: number): Promise<void>;
    /** Starts a push endpoint. By default it acknowledges each request with 204. */
    endpoint(answer?: Answering): Promise<Endpoint>;
    /** The public keys that verify push tokens. */
    keys(): Jwks;
  }>;

/**
 * The limit on empty pulls in `receive`. It is a count instead of a duration, so that a CPU-starved process does not
 * time out.
 */
const LOOKS = 120;
const LOOK_EVERY_MS = 25;
const TICK_MS = 10;
/**
 * The most that the server's clock advances per tick. Without this cap, ack deadlines could expire while the process is
 * starved of CPU.
 */
const LONGEST_TICK_MS = 20;

export async function embeddedWorld(): Promise<PubsubWorld> {
  // Starts at the current time, because Google's emulator only supports real time.
  const clock = manualClock(Date.now());
  let last = Date.now();
  const passing = setInterval(() => {
    const now = Date.now();
    clock.advance(Math.min(Math.max(now - last, 0), LONGEST_TICK_MS));
    last = now;
  }, TICK_MS);
  const signer = createTokenSigner(clock);
  const server = await startPubsub({ clock, identity: signer });
  const pass = async (milliseconds: number): Promise<void> => {
    clock.advance(milliseconds);
    // Waits briefly, because advancing the clock may have fired a timer that sends a request.
    await wait(5);
  };
  const time = { now: clock.now, pass, keys: () => signer.jwks() };
  return world(connect(server.address, 'test-project'), 'test-project', time, () => {
    clearInterval(passing);
    return server.close();
  });
}

const REAL_TIME = {
  now: Date.now,
  pass: (milliseconds: number) => wait(milliseconds),
  keys: () => ({ keys: [] }),
};

export async function officialWorld(address: string, project: string): Promise<PubsubWorld> {
  const made = world(connect(address, project), project, REAL_TIME, async () => {
    // Deletes the subscriptions, or the emulator would push to closed endpoints forever.
    const { subscriptions } = await made.call('ListSubscriptions', { project: `projects/${project}` });
    for (const { name } of subscriptions as readonly { name: string }[]) {
      await made.call('DeleteSubscription', { subscription: name }).catch(() => {});
    }
  });
  return made;
}

/**
 * Creates an environment in a real project, for cases that only create, publish, pull and acknowledge. Cases share the
 * project, so their topics and subscriptions start with `prefix`.
 */
export const serviceWorld = (pubsub: PubSub, project: string, prefix: string): PubsubWorld =>
  world(throughClient(pubsub), project, REAL_TIME, async () => {}, prefix);

function world(
  { close, ...connected }: Connection,
  project: string,
  time: Pick<PubsubWorld, 'now' | 'pass' | 'keys'>,
  end: () => Promise<void>,
  prefix = '',
): PubsubWorld {
  const { call } = connected;
  const endpoints: Endpoint[] = [];
  const name = (kind: string) => (id: string) => `projects/${project}/${kind}/${prefix}${id}`;
  const [topic, subscription, snapshot] = [name('topics'), name('subscriptions'), name('snapshots')];
  const pull = async (id: string, maxMessages = 100): Promise<ReceivedMessage[]> => {
    const request = { subscription: subscription(id), maxMessages, returnImmediately: true };
    return (await call('Pull', request))['receivedMessages'] as ReceivedMessage[];
  };
  const modify: PubsubWorld['modify'] = async (id, ackDeadlineSeconds, ...received) => {
    const ackIds = received.map(({ ackId }) => ackId);
    await call('ModifyAckDeadline', { subscription: subscription(id), ackIds, ackDeadlineSeconds });
  };
  return {
    ...connected,
    ...time,
    project,
    topic,
    subscription,
    snapshot,
    async create(topicId, id, options = {}) {
      await call('CreateTopic', { name: topic(topicId) }).catch((error: Error & { code?: number }) => {
        if (error.code !== ALREADY_EXISTS) throw error;
      });
      await call('CreateSubscription', { name: subscription(id), topic: topic(topicId), ...options });
    },
    async publish(id, ...messages) {
      const built = messages.map((each) => (typeof each === 'string' ? { data: Buffer.from(each) } : each));
      return (await call('Publish', { topic: topic(id), messages: built }))['messageIds'] as string[];
    },
    pull,
    async receive(id, count) {
      const all: ReceivedMessage[] = [];
      for (let looks = 0; all.length < count && looks < LOOKS; ) {
        const some = await pull(id, count - all.length);
        all.push(...some);
        if (some.length > 0) continue;
        looks += 1;
        await wait(LOOK_EVERY_MS);
      }
      return all;
    },
    async ack(id, ...received) {
      const ackIds = received.map(({ ackId }) => ackId);
      await call('Acknowledge', { subscription: subscription(id), ackIds });
    },
    modify,
    nack: (id, ...received) => modify(id, 0, ...received),
    async endpoint(answer) {
      const made = await startEndpoint(answer);
      endpoints.push(made);
      return made;
    },
    async close() {
      await end();
      await Promise.all(endpoints.map((each) => each.close()));
      await close();
    },
  };
}

const ALREADY_EXISTS = 6;

export const text = ({ message }: ReceivedMessage): string => message.data.toString();
export const texts = (received: readonly ReceivedMessage[]): string => received.map(text).join();
export type { ReceivedMessage };
