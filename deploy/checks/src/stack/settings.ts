/** The settings of a project under `dev`, in a Terraform plan and in the gcloud dry run, in one comparable form. */
import type { Facts } from '../facts/facts.ts';
import { at, last, text } from '../facts/values.ts';
import { isObject, type Json, type JsonObject, listOf, objectOf } from '../module.ts';

/**
 * Maps each setting to its value. Example keys are `function orders-once: LOG_LEVEL`, `subscription billing:
 * ackDeadline` and `app: delay.queues`.
 */
export type Settings = ReadonlyMap<string, string>;

type Entry = readonly [string, string];

const entriesOf = (owner: string, values: Readonly<Record<string, Json | undefined>>): Entry[] =>
  Object.entries(values).map(([key, value]) => [`${owner}: ${key}`, text(value)]);

/** Extracts the settings from the resources of a Terraform plan or a gcloud dry run. */
export function settingsOfFacts(facts: Facts): Settings {
  const entries = [...facts].flatMap(([name, fact]) => {
    if (name.startsWith('subscription ')) return entriesOf(name, { ...fact, ...deliveryOf(fact) });
    const isRepublisher = /^(app version of|run service) /.test(name);
    if (!isRepublisher && !name.startsWith('function ')) return [];
    const pairs = (fact['environment'] ?? '').split(';').map((pair) => pair.split(/=(.*)/, 2));
    return entriesOf(isRepublisher ? 'republisher' : name, {
      ...(Object.fromEntries(pairs) as JsonObject),
      // Google Cloud sets these two variables itself, from the function's entry point and the App Engine service name.
      ...(fact['entry'] !== undefined && { FUNCTION_TARGET: fact['entry'] }),
      ...(name.startsWith('app version of ') && { GAE_SERVICE: name.split(' ').at(-1) }),
    });
  });
  return new Map(entries);
}

/**
 * Classifies a subscription as push if it has an endpoint or a service account. The endpoint is not enough, because it
 * is still unknown in a plan.
 */
const deliveryOf = ({ endpoint, account }: Readonly<Record<string, string>>) => ({
  delivery: endpoint === '' && account === '' ? 'pull' : 'push',
});

/** Reads the variables for the user's code. */
export function settingsOfApp(environment: Json | undefined): Settings {
  const { PUBSUB_GUARANTEES: json, ...others } = objectOf(environment);
  const flatten = (value: Json, path: readonly string[]): Entry[] =>
    isObject(value)
      ? Object.entries(value).flatMap(([key, inner]) => flatten(inner, [...path, key]))
      : [[`app: ${path.join('.')}`, JSON.stringify(value)]];
  return new Map([...entriesOf('app', others), ...flatten(JSON.parse(text(json)) as Json, [])]);
}

/** Reads the output of observe-dev.ts. */
export function settingsOfDev({ environment, description, subscriptions }: JsonObject): Settings {
  const functions = listOf(objectOf(description)['functions']).map((each) =>
    objectOf(at(each, 'environment')),
  );
  return new Map([
    ...settingsOfApp(environment),
    ...functions.flatMap((variables) => entriesOf(`function ${text(variables['CONSUMER'])}`, variables)),
    ...entriesOf('republisher', objectOf(at(description, 'republisher', 'environment'))),
    ...listOf(subscriptions).flatMap((each) =>
      entriesOf(`subscription ${last(at(each, 'name'))}`, subscriptionOf(each)),
    ),
  ]);
}

function subscriptionOf(subscription: Json): Readonly<Record<string, string>> {
  const read = (...path: string[]): string => text(at(subscription, ...path));
  const address = {
    endpoint: read('pushConfig', 'pushEndpoint'),
    account: read('pushConfig', 'oidcToken', 'serviceAccountEmail'),
    audience: read('pushConfig', 'oidcToken', 'audience'),
  };
  return {
    ...address,
    ...deliveryOf(address),
    topic: last(read('topic')),
    filter: read('filter'),
    isOrdered: String(at(subscription, 'enableMessageOrdering') === true),
    ackDeadline: read('ackDeadlineSeconds'),
    retention: read('messageRetentionDuration'),
    expires: read('expirationPolicy') === '{}' ? 'never' : 'by itself',
    deadLetters: last(read('deadLetterPolicy', 'deadLetterTopic')),
    attempts: read('deadLetterPolicy', 'maxDeliveryAttempts'),
    backoff: `${read('retryPolicy', 'minimumBackoff')}-${read('retryPolicy', 'maximumBackoff')}`,
  };
}

/** Returns a line for each key that has different values, or that only one side has. */
export function compare(left: Settings, right: Settings, isCompared: (key: string) => boolean): string[] {
  return [...new Set([...left.keys(), ...right.keys()])]
    .filter((key) => isCompared(key) && left.get(key) !== right.get(key))
    .map((key) => `${key} is ${left.get(key) ?? 'absent'} or ${right.get(key) ?? 'absent'}`)
    .toSorted();
}
