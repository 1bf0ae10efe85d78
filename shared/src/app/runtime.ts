/** The shared state of one `guarantees()` object, and its shutdown order. */
import { drainOnSigterm } from '../async/drain-on-sigterm.ts';
import { ConfigError, textOf } from '../core/errors.ts';
import { compose, type Handler, type Middleware } from '../core/handler.ts';
import { consoleLog, type Log, withoutIdentifiers } from '../core/log.ts';
import { emulators, type Environment, optional } from '../environment/index.ts';
import type { ReceiveOptions, Receiver } from '../receive/pubsub.ts';
import { Background, type Task } from './background.ts';
import { devLog } from './dev-log.ts';
import { type Firestore, firestoreStores, type Stores } from './firestore-stores.ts';
import { type PubSub, Transport } from './pubsub-transport.ts';
import type { Settings, Subscriber } from './settings.ts';
import { type AppClock, appClock } from './time.ts';

/** A subscriber that is ready to start. Building one starts nothing, so a ConfigError leaves nothing running. */
export type Consumer = Readonly<{
  subscriber: Subscriber;
  handler: Handler;
  sweeps: readonly Task[];
  options?: Pick<ReceiveOptions, 'concurrency' | 'handlerTimeout'>;
  /** Releases the subscriber's streams. */
  stop?: () => Promise<void>;
}>;

type Given = Readonly<{ pubsub?: PubSub; firestore?: Firestore; log?: Log }>;

const DEV_VARIABLES = ['PUBSUB_GUARANTEES', 'LOCAL_STACK_CONTROL', 'PUBSUB_EMULATOR_HOST'];

export class Runtime {
  readonly settings: Settings;
  readonly clock: AppClock;
  readonly log: Log;
  readonly transport: Transport;
  readonly stores: Stores;
  readonly background: Background;
  /** The caller's log or that of `dev`. Undefined if the defaults apply. */
  readonly #logFor: (source: string) => Log | undefined;
  readonly #consumers = new Map<string, Consumer>();
  readonly #receivers: Receiver[] = [];
  readonly #calls = new Set<Promise<unknown>>();
  readonly #closed = new AbortController();
  readonly #removeSigtermHandler: () => void;
  #draining: Promise<void> | undefined;
  #closing: Promise<void> | undefined;

  constructor(settings: Settings, environment: Environment, { pubsub, firestore, log }: Given) {
    const clock = appClock(environment);
    this.settings = settings;
    this.clock = clock;
    const isDev = DEV_VARIABLES.every((name) => optional(environment, name) !== undefined);
    this.#logFor = (source) => log ?? (isDev ? devLog(source, clock.now) : undefined);
    this.log = withoutIdentifiers(this.#logFor('app') ?? consoleLog());
    this.transport = new Transport({
      settings,
      emulators: emulators(environment),
      pubsub,
      clock,
      log: this.log,
    });
    this.stores = firestoreStores(settings, firestore, clock);
    this.background = new Background(clock, this.log);
    // The clients stay open: a server with its own SIGTERM listener may still publish while it finishes its requests.
    this.#removeSigtermHandler = drainOnSigterm(() => this.#drain());
  }

  /** Aborted when `close` has drained the subscribers. */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /** Starts all of the consumers. Throws ConfigError before it starts any if one is already running. */
  start(consumers: readonly Consumer[]): void {
    for (const { subscriber } of consumers) {
      if (this.#draining !== undefined) {
        throw new ConfigError(
          'INVALID_OPTION',
          `Cannot start "${subscriber.name}" after close() or SIGTERM.`,
        );
      }
      if (this.#consumers.has(subscriber.name)) {
        const text = `The subscriber "${subscriber.name}" already has a handler. Declare one subscriber for each handler.`;
        throw new ConfigError('SUBSCRIPTION_IN_USE', text);
      }
    }
    for (const consumer of consumers) this.#listen(consumer);
  }

  /** Makes a shutdown wait for the call. */
  track<Result>(call: Promise<Result>): Promise<Result> {
    const tracked = call.finally(() => this.#calls.delete(tracked));
    this.#calls.add(tracked);
    return tracked;
  }

  close(): Promise<void> {
    this.#closing ??= this.#drain().then(async () => {
      await Promise.allSettled(this.#calls);
      this.#closed.abort();
      for (const result of await Promise.allSettled([this.transport.close(), this.stores.close()])) {
        if (result.status === 'rejected')
          this.log.warn('Could not close a client.', { error: textOf(result.reason) });
      }
      this.#removeSigtermHandler();
    });
    return this.#closing;
  }

  #listen(consumer: Consumer): void {
    const { name, subscription, returnSubscription } = consumer.subscriber;
    const syncClock: Middleware = (next) => async (message, context) => {
      await this.clock.sync();
      return next(message, context);
    };
    const handler = compose(consumer.handler, [syncClock]);
    // Claims, streams and schedules are scoped by the source, so a message that returns must have the same one.
    const options = { ...consumer.options, consumer: name, source: subscription };
    const log = this.#logFor(name);
    this.#receivers.push(this.transport.receive(subscription, handler, { ...options, ...(log && { log }) }));
    if (returnSubscription !== undefined) {
      this.#receivers.push(
        this.transport.receive(returnSubscription, handler, { ...options, log: log ?? this.log }),
      );
    }
    this.#consumers.set(name, consumer);
    for (const sweep of consumer.sweeps) this.background.repeat(sweep);
  }

  #drain(): Promise<void> {
    this.#draining ??= (async () => {
      this.background.pause();
      await Promise.all(this.#receivers.map((receiver) => receiver.close()));
      // A sweep may be running the user's handler. The streams wait for it before the sweep is aborted.
      await Promise.all([...this.#consumers.values()].map(async ({ stop }) => stop?.()));
      await this.background.stop();
      await Promise.allSettled(this.#calls);
    })();
    return this.#draining;
  }
}
