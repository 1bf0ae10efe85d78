/**
 * The publishing port over Google's client for Pub/Sub.
 *
 * It makes its requests with the client's generated `v1.PublisherClient` and not with `Topic.publishMessage`, which
 * rewrites `{{projectId}}` inside attributes, writes into the caller's objects, fails every message of a request for
 * one that is refused, and lets the requests of an ordering key grow beyond what the service takes.
 *
 * A publish whose answer is lost is sent again by the client: the topic then has the message twice, under one
 * `dedupId`.
 */
import { PubSub, v1 } from '@google-cloud/pubsub';
import { type Clock, systemClock } from '../core/clock.ts';
import { type Duration, toMilliseconds } from '../core/duration.ts';
import { PermanentError, TransientError } from '../core/errors.ts';
import { guardedStart } from '../google/client.ts';
import { consoleLog, type Log } from '../core/log.ts';
import { checkOutgoing, LIMITS, type OutgoingMessage } from '../core/message.ts';
import { checkEmulator, checkNode, textWithAdvice } from '../google/pubsub-start.ts';
import { withTimeLimit } from '../async/time-limit.ts';
import { batching, timedOut } from './batching.ts';
import { publishError } from './pubsub-errors.ts';
import { MAX_REQUEST_BYTES, type Publisher } from './publisher.ts';
import { unconfirmed } from './send-all.ts';
import {
  address,
  checkBelow,
  checkOptions,
  clock as aClock,
  duration,
  durationFrom,
  hostAndPort,
  log as aLog,
  port,
  required,
  text,
  whole,
} from '../core/options.ts';

export type PubsubPublisherOptions = Readonly<{
  /**
   * How long one publish may take with all its repeats (default `10s`, at least `1ms`); then it rejects with a
   * TransientError.
   */
  publishTimeout?: Duration;
  /** How long the first message of a request waits for others (default `0ms`, below `publishTimeout`). */
  batchDelay?: Duration;
  /**
   * The most messages of a request (default 100, 1 to 1,000: https://cloud.google.com/pubsub/quotas#resource_limits).
   */
  batchMessages?: number;
  /**
   * The limit on data and attributes of a message together, in bytes (default 10,000,000, Pub/Sub's own; at least 1).
   */
  maxBytes?: number;
  /** Default: the machine's. */
  clock?: Clock;
  /** Gets a line if no emulator answers at the first publish. Default: JSON on standard error. */
  log?: Log;
}>;

/** A publisher with a connection to Pub/Sub, which its owner closes. */
export type PubsubPublisher = Publisher &
  Readonly<{
    /** Resolves when every publish has been answered. What is published after it is refused. May be called twice. */
    close(): Promise<void>;
  }>;

/** The two types of the client's own packages differ in how they spell an absent option. */
type ClientOptions = ConstructorParameters<typeof v1.PublisherClient>[0];

const aPubsub = port(['getClientConfig', 'topic'], 'a client for Pub/Sub, for example new PubSub()');

/**
 * `client` stays the caller's: it gives the project, the endpoint and the credentials, and is not closed here.
 *
 * @example
 * const publisher = pubsubPublisher(new PubSub(), { batchDelay: '5ms' });
 * process.once('SIGTERM', () => void publisher.close());
 */
export function pubsubPublisher(client: PubSub, options: PubsubPublisherOptions = {}): PubsubPublisher {
  checkNode();
  aPubsub('client', client);
  checkOptions<PubsubPublisherOptions>(options, {
    publishTimeout: durationFrom('1ms'),
    batchDelay: duration,
    batchMessages: whole(1, 1_000),
    maxBytes: whole(1),
    clock: aClock,
    log: aLog,
  });
  const {
    publishTimeout = '10s',
    batchDelay = '0ms',
    batchMessages = 100,
    maxBytes = LIMITS.messageBytes,
    clock = systemClock(),
    log = consoleLog(),
  } = options;
  checkBelow(
    { path: 'batchDelay', given: options.batchDelay, standard: batchDelay },
    { path: 'publishTimeout', given: options.publishTimeout, standard: publishTimeout },
    'a message would wait for others until its publish is over',
  );
  const timeoutMs = toMilliseconds(publishTimeout, 'publishTimeout');
  let connection: Promise<v1.PublisherClient> | undefined;
  let closing: Promise<void> | undefined;

  const connect = (): Promise<v1.PublisherClient> => {
    if (connection === undefined) checkEmulator(client, log);
    connection ??= client
      .getClientConfig()
      .then((config) => guardedStart(new v1.PublisherClient(config as ClientOptions)));
    // No credentials now need not mean none later.
    connection.catch(() => {
      connection = undefined;
    });
    return connection;
  };

  const send = async (messages: readonly OutgoingMessage[]): Promise<readonly string[]> => {
    const topic = messages[0]?.topic ?? '';
    try {
      const publisher = await connect();
      const name = topic.includes('/') ? topic : `projects/${client.projectId}/topics/${topic}`;
      const [response] = await publisher.publish(
        { topic: name, messages: messages.map(toWire) },
        callOptions,
      );
      return response.messageIds ?? [];
    } catch (error) {
      throw publishError(error, topic, textWithAdvice(error, client));
    }
  };
  const callOptions = {
    timeout: timeoutMs,
    // Older clients would merge the requests of different ordering keys.
    isBundling: false,
    retry: {
      // Short pauses: what does not come back soon is delivered again anyway.
      backoffSettings: {
        initialRetryDelayMillis: 50,
        retryDelayMultiplier: 2,
        maxRetryDelayMillis: 1_000,
        initialRpcTimeoutMillis: timeoutMs,
        rpcTimeoutMultiplier: 1,
        maxRpcTimeoutMillis: timeoutMs,
        totalTimeoutMillis: timeoutMs,
      },
    },
  };
  const batches = batching(send, {
    clock,
    timeoutMs,
    delayMs: toMilliseconds(batchDelay, 'batchDelay'),
    maxMessages: batchMessages,
    maxBytes: MAX_REQUEST_BYTES,
  });

  const batchRequests = new Set<Promise<unknown>>();
  const assertOpen = (): void => {
    if (closing !== undefined) throw new TransientError('PUBLISHER_CLOSED', 'the publisher is closed');
  };

  return {
    async publish(message) {
      assertOpen();
      checkOutgoing(message, maxBytes);
      return batches.publish(copyOf(message));
    },
    // Bypasses `batches`, which splits a rejected request and continues after the rejected message.
    async publishBatch(messages) {
      assertOpen();
      checkBatch(messages, maxBytes);
      if (messages.length === 0) return [];
      const copies = messages.map(copyOf);
      const request = withTimeLimit(
        clock,
        timeoutMs,
        () => send(copies),
        () => timedOut(timeoutMs),
      );
      batchRequests.add(request);
      const ids = await request.finally(() => batchRequests.delete(request));
      if (ids.length !== copies.length || ids.includes('')) throw unconfirmed();
      return ids;
    },
    close() {
      closing ??= Promise.allSettled([batches.idle(), ...batchRequests]).then(async () => {
        const publisher = await connection?.catch(() => undefined);
        await publisher?.close();
      });
      return closing;
    },
  };
}

/**
 * A client for production, or for an emulator at `emulatorHost` (`127.0.0.1:8085`, `[::1]:8085`). Google's client reads
 * `PUBSUB_EMULATOR_HOST` by itself and takes an IPv6 address apart at its first colon; this one does not. The caller
 * closes it.
 *
 * @example
 * const client = pubsubClient({ projectId: 'p', emulatorHost: process.env.PUBSUB_EMULATOR_HOST });
 */
export function pubsubClient(
  options: Readonly<{ projectId: string; emulatorHost?: string | undefined }>,
): PubSub {
  checkOptions<typeof options>(options, { projectId: required(text), emulatorHost: address });
  const { projectId, emulatorHost } = options;
  if (emulatorHost === undefined) return new PubSub({ projectId });
  const { host, port } = hostAndPort('emulatorHost', emulatorHost);
  const client = new PubSub({ projectId, apiEndpoint: emulatorHost, emulatorMode: true });
  client.options.servicePath = host;
  client.options.port = port;
  return client;
}

function checkBatch(messages: readonly OutgoingMessage[], maxBytes: number): void {
  const [first] = messages;
  for (const message of messages) {
    checkOutgoing(message, maxBytes);
    if (message.topic === first?.topic && (message.orderingKey ?? '') === (first.orderingKey ?? '')) continue;
    throw new PermanentError(
      'INVALID_MESSAGE',
      'The messages of a batch have different topics or ordering keys. Publish them in separate batches.',
    );
  }
}

/** The caller may go on and change its objects while the message waits. An empty ordering key means none. */
function copyOf(message: OutgoingMessage): OutgoingMessage {
  const { topic, data, orderingKey } = message;
  const attributes = { ...message.attributes };
  return { topic, data: Buffer.from(data), attributes, ...(orderingKey && { orderingKey }) };
}

/** A message of attributes alone goes without data. */
function toWire({ data, attributes, orderingKey }: OutgoingMessage): {
  data?: Uint8Array;
  attributes: Record<string, string>;
  orderingKey?: string;
} {
  return {
    ...(data.length > 0 && { data }),
    attributes,
    ...(orderingKey !== undefined && { orderingKey }),
  };
}
