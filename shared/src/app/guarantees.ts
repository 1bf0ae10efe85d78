/** One object for a program's subscribers, publishers and sagas. */
import type { Duration } from '../core/duration.ts';
import { optionError } from '../core/errors.ts';
import { checkOptions, duration, log as checkLog, port } from '../core/options.ts';
import type { Log } from '../core/log.ts';
import { propertyOf } from '../core/format-value.ts';
import { checkedFirestore } from '../firestore/client-sdk.ts';
import type { Saga, SagaDefinition } from '../sagas/definition.ts';
import type { Firestore } from './firestore-stores.ts';
import { composeMessage, explainMissingTopic, type PublishOptions } from './publish.ts';
import { projectOfClient, type PubSub } from './pubsub-transport.ts';
import { Runtime } from './runtime.ts';
import { type AppSaga, sagaClient } from './saga-client.ts';
import { findOrchestrator, SagaConsumers } from './saga-consumers.ts';
import type { AppStep } from './saga-steps.ts';
import {
  type DelaySettings,
  findSubscriber,
  OVERRIDES_SHAPE,
  readSettings,
  type SubscriberOverride,
} from './settings.ts';
import {
  type AppBatchHandler,
  type AppHandler,
  type BatchSubscribeOptions,
  type SubscribeOptions,
  subscriberConsumer,
} from './subscribe.ts';

/** The options of `guarantees`. They take precedence over the variable PUBSUB_GUARANTEES. */
export type GuaranteesOptions = Readonly<{
  /** Your Pub/Sub client, which `close` leaves open (default: a new client). */
  pubsub?: PubSub;
  /** Your Firestore client, which `close` leaves open. `later` requires the republisher's database (default: a new client). */
  firestore?: Firestore;
  /** Default: JSON lines on standard error, or readable lines under `dev`. */
  log?: Log;
  /**
   * How long a shutdown waits for running handlers before it aborts their signals (default `30s`, at least `0s`).
   * Everything ends within seven more seconds, so use `3s` on Cloud Run, which allows ten.
   */
  closeTimeout?: Duration;
  /** The project ID (default: from PUBSUB_GUARANTEES, then from `pubsub`, then GOOGLE_CLOUD_PROJECT). */
  projectId?: string;
  /** The prefix of collection names (default: from PUBSUB_GUARANTEES, or `pubsub-guarantees`). */
  prefix?: string;
  /**
   * Existing subscriptions by subscriber name (default: only those in PUBSUB_GUARANTEES). An entry without
   * `deadLetterTopic` is merged with the config file's entry. Any other replaces it.
   */
  subscribers?: Readonly<Record<string, SubscriberOverride>>;
  /** The queues and the republisher that `later` requires (default: from PUBSUB_GUARANTEES). */
  delay?: DelaySettings;
}>;

/** A program's subscribers, publishers and sagas. */
export type Guarantees = Readonly<{
  /** Starts the subscriber and its sweeps. Throws ConfigError for an unknown name or an invalid option. */
  subscribe<Body = undefined>(
    name: string,
    handler: AppHandler<Body>,
    // Without `batch` here, TypeScript would type a batch handler's parameter as a single message.
    options?: SubscribeOptions<Body> & Readonly<{ batch?: never }>,
  ): void;
  /** With `batch`, the handler receives a list of messages. It cannot be combined with `inOrder` or `latest`. */
  subscribe<Body = undefined>(
    name: string,
    handler: AppBatchHandler<Body>,
    options: BatchSubscribeOptions<Body>,
  ): void;
  /**
   * Publishes `body` as JSON, or unchanged if it is a Uint8Array, and returns the message ID. `undefined` sends no
   * data. Rejects with PermanentError for an invalid message and with TransientError if Pub/Sub is unavailable.
   */
  publish<Body>(topic: string, body: NoInfer<Body>, options?: PublishOptions<Body>): Promise<string>;
  /**
   * Runs the saga's orchestrator and the participants of `steps`. Without `steps` it runs nothing, and only starts
   * instances and reads results. While instances of older versions remain, pass `[current, ...older]`.
   */
  saga<Data>(
    definition: Saga<Data> | readonly [Saga<Data>, ...SagaDefinition[]],
    steps?: Readonly<Record<string, AppStep>>,
  ): AppSaga<Data>;
  /**
   * Waits for publishes and, for up to `closeTimeout`, for running handlers. Then it closes the clients that it
   * created. It resolves within seven more seconds, even during an outage, and never rejects.
   * Do not await it inside a handler, which would wait for itself.
   */
  close(): Promise<void>;
}>;

/**
 * Reads the variable PUBSUB_GUARANTEES, which `pubsub-guarantees dev` and a deployment supply. Throws ConfigError if
 * it is invalid, or if it is missing and the options do not replace it. SIGTERM and SIGINT drain the subscribers.
 *
 * @example
 * const app = guarantees();
 * app.subscribe('billing', (message) => console.log(message.json()));
 * await app.publish('orders', { id: 17 }, { dedupId: 'order-17', delay: '5m' });
 */
export function guarantees(options: GuaranteesOptions = {}): Guarantees {
  checkOptions<GuaranteesOptions>(options, {
    pubsub: port(['getClientConfig', 'subscription'], 'a Pub/Sub client, for example new PubSub()'),
    firestore: (_path, client) => void checkedFirestore(client as Firestore),
    log: checkLog,
    closeTimeout: duration,
    ...OVERRIDES_SHAPE,
  });
  const settings = readSettings(process.env, options, projectOfClient(options.pubsub));
  const runtime = new Runtime(settings, process.env, options);
  for (const name of settings.replaced) {
    runtime.log.warn(
      `The option subscribers.${name} replaces the config file's whole entry, including its guarantees and policies. To merge the two, remove deadLetterTopic from the option.`,
    );
  }
  const sagas = new SagaConsumers(runtime);
  return {
    subscribe<Body>(
      name: string,
      handler: AppHandler<Body> | AppBatchHandler<Body>,
      subscribeOptions: Partial<BatchSubscribeOptions<Body>> = {},
    ) {
      runtime.start([subscriberConsumer(runtime, findSubscriber(settings, name), handler, subscribeOptions)]);
    },
    publish: (topic, body, publishOptions = {}) =>
      runtime.track(
        composeMessage(topic, body, publishOptions, runtime.clock)
          .then(runtime.transport.publish)
          .catch(explainMissingTopic),
      ),
    saga(definition, steps) {
      const versions = toVersions(definition);
      const [currentVersion] = versions;
      const orchestrator = findOrchestrator(settings, currentVersion.name);
      if (steps !== undefined) sagas.start(orchestrator, versions, steps);
      return sagaClient(runtime, orchestrator, currentVersion);
    },
    close: () => runtime.close(),
  };
}

type SagaVersions<Data> = readonly [Saga<Data>, ...SagaDefinition[]];

function toVersions<Data>(definition: Saga<Data> | SagaVersions<Data>): SagaVersions<Data> {
  const versions: readonly unknown[] = [definition].flat();
  const name = propertyOf(versions[0], 'name');
  const isVersion = (version: unknown): boolean =>
    Array.isArray(propertyOf(version, 'plan')) && propertyOf(version, 'name') === name;
  if (versions.length > 0 && versions.every(isVersion)) return versions as SagaVersions<Data>;
  throw optionError('definition', definition, 'a saga from defineSaga, or a list of versions of one saga');
}
