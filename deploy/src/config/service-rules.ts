/** Finds mistakes in the section `services` that involve several keys. */
import { nearest } from '../../../shared/src/input/index.ts';
import {
  COMMAND_FORMAT,
  DECLARABLE_STORES,
  isPushedTo,
  RESERVED_NAMES,
  RESERVED_SERVICE_VARIABLES,
  STORE_URL_VARIABLES,
  usesQueue,
} from '../../../shared/src/config/index.ts';
import type { Config, ConfigProblem, ServiceConfig } from './config.ts';
import { findProxyProblems } from './proxy-rules.ts';

/** `subscriberNames` includes the subscribers that have an error of their own, and that `config` therefore omits. */
export const serviceProblems = (config: Config, subscriberNames: readonly string[]): ConfigProblem[] =>
  Object.entries(config.services).flatMap(([name, service]) =>
    [
      ...findNameProblems(name, config),
      ...findSubscriberProblems(name, service, config, subscriberNames),
      ...(service.url ? findProxyProblems(name, service, config) : findCommandProblems(name, service)),
      ...findReservedVariables(name, service, config),
    ].map(({ keys, text }) => ({ keys: ['services', name, ...keys], text })),
  );

function* findNameProblems(name: string, { functions }: Config): Generator<ConfigProblem> {
  if (new RegExp(RESERVED_NAMES).test(name))
    yield { keys: [], text: `the name ${name} is reserved for the toolkit. Choose another` };
  else if (Object.hasOwn(functions, name))
    yield { keys: [], text: `${name} is also the name of a function. Rename one of them` };
}

function* findSubscriberProblems(
  name: string,
  service: ServiceConfig,
  { services, subscribers, subscriptions }: Config,
  subscriberNames: readonly string[],
): Generator<ConfigProblem> {
  for (const [index, subscriber] of service.subscribers.entries()) {
    const keys = ['subscribers', index];
    const [firstService] =
      Object.entries(services).find(([, each]) => each.subscribers.includes(subscriber)) ?? [];
    if (!subscriberNames.includes(subscriber)) {
      const match = nearest(subscriber, subscriberNames);
      const remedy = match ? `Did you mean "${match}"?` : 'Declare it under the top-level key subscribers';
      const advice = Object.hasOwn(subscriptions, subscriber)
        ? 'If it uses the Node library, move it from `subscriptions` to `subscribers`'
        : remedy;
      yield { keys, text: `${name} lists ${subscriber}, which is not a subscriber. ${advice}` };
    } else if (firstService !== name) {
      yield { keys, text: `${firstService} and ${name} both list ${subscriber}. Remove it from one of them` };
    } else if (subscribers[subscriber]?.existing && isPushedTo(service)) {
      const text = `${name} needs alwaysOn: true, because deploy cannot make the existing subscription of ${subscriber} push`;
      const advice = service.url ? '. If it pushes already, remove existing and run deploy --adopt' : '';
      yield { keys, text: text + advice };
    }
  }
}

function* findCommandProblems(name: string, service: ServiceConfig): Generator<ConfigProblem> {
  const { mount, alwaysOn, command, dev } = service;
  if (command === undefined)
    yield { keys: [], text: `services.${name} needs the key "command", or "url" for a push endpoint` };
  else if (dev !== undefined && !dev.match(COMMAND_FORMAT.pattern))
    yield { keys: ['dev'], text: `services.${name}.dev is a URL. ${COMMAND_FORMAT.errorMessage}` };
  if (alwaysOn && mount !== undefined)
    yield {
      keys: ['mount'],
      text: `mount of ${name} cannot be combined with alwaysOn, whose subscribers pull. Remove one of them`,
    };
  if (service.public && mount === undefined && isPushedTo(service))
    yield {
      keys: ['public'],
      text: `public of ${name} needs mount, because your server and the pushes to its subscribers share one port. Add mount: /pubsub, and call app.fetch at that path`,
    };
}

function* findReservedVariables(
  name: string,
  { env }: ServiceConfig,
  { stores }: Config,
): Generator<ConfigProblem> {
  for (const variable of Object.keys(env)) {
    const store = DECLARABLE_STORES.find((each) => stores[each] && STORE_URL_VARIABLES[each] === variable);
    if (store === undefined && !new RegExp(RESERVED_SERVICE_VARIABLES).test(variable)) continue;
    const reason = store === undefined ? 'Cloud Run, deploy or dev sets it' : `it comes from stores.${store}`;
    yield {
      keys: ['env', variable],
      text: `${variable} cannot be set in services.${name}.env: ${reason}. Remove it`,
    };
  }
}

export const serviceWarnings = (config: Config): ConfigProblem[] =>
  Object.entries(config.services).flatMap(([name, service]) => [
    ...findNackingSubscribers(name, service, config),
    ...findPushesToPublicService(name, service),
    ...findIgnoredInstanceLimit(name, config),
  ]);

/** Finds pushed subscribers that can only nack a failed message, because they have no delay queue to return it through. */
function* findNackingSubscribers(
  name: string,
  service: ServiceConfig,
  { subscribers }: Config,
): Generator<ConfigProblem> {
  for (const subscriber of isPushedTo(service) ? service.subscribers : []) {
    const options = subscribers[subscriber];
    // `orderingKeys` cannot be combined with the delay queue, and a stream retries without a nack.
    if (options?.orderingKeys === true || options?.inOrder === true || usesQueue(options ?? {})) continue;
    // The advice would delay the messages that this subscriber wants at once.
    if (options?.later === false) continue;
    yield {
      keys: ['subscribers', subscriber],
      text: `A failing message slows all of ${subscriber}, because Pub/Sub pauses its pushes to ${name} after each nack. Add later: true, so that failed messages wait in the delay queue.`,
    };
  }
}

/** Pub/Sub keeps more pushes open than a default service admits: https://cloud.google.com/pubsub/docs/push#delivery_rate */
function* findPushesToPublicService(name: string, service: ServiceConfig): Generator<ConfigProblem> {
  if (!service.public || !isPushedTo(service) || service.subscribers.length === 0) return;
  yield {
    keys: ['services', name, 'subscribers'],
    text: `A backlog can block the users of ${name}, because waiting pushes count toward its request limit. Move its subscribers to a separate service with the same command. See docs/guides/services.md#separate-the-site-from-the-subscribers.`,
  };
}

function* findIgnoredInstanceLimit(name: string, config: Config): Generator<ConfigProblem> {
  const service = config.declared.services?.[name];
  if (!service?.alwaysOn || service.public || (service.maxInstances ?? 1) === 1) return;
  yield {
    keys: ['services', name, 'maxInstances'],
    text: `maxInstances of ${name} has no effect, because a private alwaysOn service has exactly one instance. Remove it, and divide the subscribers among several services if one instance is too slow.`,
  };
}
