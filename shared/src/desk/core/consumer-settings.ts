/**
 * Parses a function's variables or a subscriber's keys into typed settings, with the defaults of the config model.
 * Nothing here throws for an invalid value, because one consumer must not keep Desk from opening.
 */
import {
  type DeployedSubscriber,
  ENV_KEYS,
  FORMATS,
  inboxOptionsOf,
  type Policies,
  POLICY_NAMES,
  type PolicyKey,
  policyKeys,
  type PolicyName,
} from '../../config/index.ts';
import type { Duration } from '../../core/duration.ts';
import { ConfigError } from '../../core/errors.ts';
import * as variable from '../../environment/index.ts';
import { selectorFromText } from '../../policies/selector.ts';
import type { ServiceEntry } from './services.ts';

export type ConsumerSettings = Readonly<{
  handlerTimeout: Duration;
  /** The platform's request timeout, if the deployment declares it. */
  functionTimeout: Duration | undefined;
  declaredWindows: ReturnType<typeof variable.declaredWindows>;
  dedup: Readonly<{
    lease: Duration;
    retention: Duration;
    /** The variable or key that sets `retention`. */
    retentionName: string;
    onConflict: 'deadLetter' | 'ack' | 'process';
  }>;
  order: Readonly<{
    /** Undefined if Desk cannot know it. A subscriber sets its start in code, unless it is a proxy. */
    start: number | 'counter' | 'lowest' | undefined;
    onUnknownStale: 'deadLetter' | 'ack';
    gapTimeout: Duration;
  }>;
  /** Includes the defaults. Selectors and required durations are unchecked, so parsing one can throw ConfigError. */
  policies: Policies;
  /** If `shards`, `counterScope` or `postgresSchema` is undefined, the store applies its default. */
  outbox: Readonly<{ retention: Duration; shards: number | undefined; counterScope: string | undefined }>;
  postgresSchema: string | undefined;
  redis: Readonly<{ prefix: string; marker: string; allowsEviction: boolean }>;
  /** Whether a message that is too large for a task waits in Firestore. */
  storesPayloads: boolean;
  /** The URL that delay tasks call, and the account that they call as. */
  republisher: Readonly<{ url: string | undefined; account: string | undefined }>;
  wake: Readonly<{ queue: string | undefined; account: string | undefined }>;
  /** The subscription through which a function's delayed messages return. */
  dueSubscription: string | undefined;
  /** The variable or key behind each timeout, such as `DEDUP_LEASE` or `default of once.retention`. */
  origins: Readonly<Record<keyof typeof TIMEOUT_VARIABLES, string>>;
  /** A message for each invalid duration or queue. Its setting has the default value. */
  errors: readonly string[];
}>;

/** The keys are the names of the quantities in a timeout report. */
const TIMEOUT_VARIABLES = {
  'record lifetime': 'DEDUP_RETENTION',
  lease: 'DEDUP_LEASE',
  'handler timeout': 'HANDLER_TIMEOUT',
  'function timeout': 'FUNCTION_TIMEOUT',
  'outage of the republisher': 'REPUBLISHER_OUTAGE',
  'outbox retention': 'OUTBOX_RETENTION',
  'gap timeout': 'ORDER_GAP_TIMEOUT',
} as const;

export function parseFunctionSettings(
  environment: variable.Environment,
  project: string,
  hasDelays: boolean,
): ConsumerSettings {
  const errors: string[] = [];
  const text = (name: string): string | undefined => variable.optional(environment, name);
  const duration = (name: DurationVariable): Duration =>
    readDuration(errors, name, text(name)) ?? ENV_KEYS[name].default;
  const shards = text('OUTBOX_SHARDS');
  const origins = Object.entries(TIMEOUT_VARIABLES).map(([key, name]) => [key, originOf(name, text(name))]);
  return {
    handlerTimeout: duration('HANDLER_TIMEOUT'),
    functionTimeout: readDuration(errors, 'FUNCTION_TIMEOUT', text('FUNCTION_TIMEOUT')),
    declaredWindows:
      collectError(errors, () => variable.declaredWindows(environment, hasDelays)) ??
      variable.declaredWindows({}, hasDelays),
    dedup: {
      lease: duration('DEDUP_LEASE'),
      retention: duration('DEDUP_RETENTION'),
      retentionName: 'DEDUP_RETENTION',
      onConflict: readChoice(ENV_KEYS.DEDUP_ON_CONFLICT, text('DEDUP_ON_CONFLICT')),
    },
    order: {
      start: readStart(text('ORDER_START')),
      onUnknownStale: readChoice(ENV_KEYS.ORDER_ON_UNKNOWN_STALE, text('ORDER_ON_UNKNOWN_STALE')),
      gapTimeout: duration('ORDER_GAP_TIMEOUT'),
    },
    policies: readPolicies(errors, (_policy, _name, key) => [key.variable, decodeJson(text(key.variable))]),
    outbox: {
      retention: duration('OUTBOX_RETENTION'),
      shards: shards === undefined ? undefined : Number(shards),
      counterScope: text('COUNTER_SCOPE'),
    },
    postgresSchema: text('POSTGRES_SCHEMA'),
    redis: { ...variable.redisNames(environment), allowsEviction: text('REDIS_ALLOW_EVICTION') === 'on' },
    storesPayloads: readChoice(ENV_KEYS.DELAY_PAYLOADS, text('DELAY_PAYLOADS')) === 'on',
    republisher: { url: text('REPUBLISHER_URL'), account: text('REPUBLISHER_SERVICE_ACCOUNT') },
    wake: {
      queue:
        text('WAKE_QUEUE') &&
        collectError(errors, () => variable.taskQueue(environment, project, 'WAKE_QUEUE')),
      account: text('WAKE_SERVICE_ACCOUNT'),
    },
    dueSubscription: text('RETURN_SUBSCRIPTION'),
    origins: Object.fromEntries(origins),
    errors,
  };
}

/** The parts of the description, outside a subscriber's entry, that apply to it. */
type SubscriberContext = Readonly<{
  project: string;
  collectionPrefix: string;
  allowsEviction: boolean;
  /** Undefined if the subscriber uses no delay queue. */
  republisher: ConsumerSettings['republisher'] | undefined;
  proxy: ServiceEntry['proxy'];
}>;

export function parseSubscriberSettings(
  subscriber: DeployedSubscriber,
  { project, collectionPrefix, allowsEviction, republisher, proxy }: SubscriberContext,
): ConsumerSettings {
  // A setting without a key has the same default as a function's.
  const defaults = parseFunctionSettings(
    { COLLECTION_PREFIX: collectionPrefix },
    project,
    Boolean(republisher),
  );
  const errors: string[] = [];
  const { retention = inboxOptionsOf(subscriber).retention, onConflict } =
    typeof subscriber.once === 'object' ? subscriber.once : {};
  const retentionName = `${subscriber.inbox ? 'inbox' : 'once'}.retention`;
  return {
    ...defaults,
    handlerTimeout: readDuration(errors, 'HANDLER_TIMEOUT', proxy?.handlerTimeout) ?? defaults.handlerTimeout,
    dedup: {
      ...defaults.dedup,
      retention: readDuration(errors, retentionName, retention) ?? defaults.dedup.retention,
      retentionName,
      onConflict: readChoice(ENV_KEYS.DEDUP_ON_CONFLICT, onConflict),
    },
    order: { ...defaults.order, start: proxy && readStart(proxy.orderStart) },
    policies: readPolicies(errors, (policy, name) => [
      `${policy}.${name}`,
      Reflect.get(subscriber[policy] ?? {}, name),
    ]),
    redis: { ...defaults.redis, allowsEviction },
    republisher: republisher ?? defaults.republisher,
    origins: {
      ...defaults.origins,
      'record lifetime': originOf(retentionName, retention),
      'handler timeout': originOf('HANDLER_TIMEOUT', proxy),
    },
    errors,
  };
}

type DurationVariable = Extract<
  (typeof TIMEOUT_VARIABLES)[keyof typeof TIMEOUT_VARIABLES],
  keyof typeof ENV_KEYS
>;

const originOf = (name: string, value: unknown): string =>
  value === undefined ? `default of ${name}` : name;

function collectError<Value>(errors: string[], read: () => Value): Value | undefined {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    errors.push(error.message);
    return undefined;
  }
}

const readDuration = (errors: string[], name: string, value: unknown): Duration | undefined =>
  value === undefined
    ? undefined
    : collectError(errors, () => variable.duration({}, name, value as Duration));

/** An unknown value is no error, because a newer deployment may have written it. */
const readChoice = <Value>(
  key: Readonly<{ format: { enum: readonly Value[] }; default: Value }>,
  value: unknown,
): Value => key.format.enum.find((candidate) => candidate === value) ?? key.default;

function readStart(text = String(ENV_KEYS.ORDER_START.default)): ConsumerSettings['order']['start'] {
  if (text === 'counter' || text === 'lowest') return text;
  return /^\d+$/.test(text) ? Number(text) : undefined;
}

/** Invalid JSON stays a string, which is no valid selector either. */
function decodeJson(text: string | undefined): unknown {
  try {
    return text && selectorFromText(text);
  } catch {
    return text;
  }
}

/** A policy is on if one of its keys is set. `read` returns a key's name for an error message, and its value. */
function readPolicies(
  errors: string[],
  read: (policy: PolicyName, name: string, key: PolicyKey) => readonly [path: string, value: unknown],
): Policies {
  const policies = POLICY_NAMES.flatMap((policy) => {
    const keys = policyKeys(policy).map(([name, key]) => [name, key, ...read(policy, name, key)] as const);
    if (keys.every(([, , , value]) => value === undefined)) return [];
    const values = keys.map(([name, { format, default: defaultValue }, path, value]) => {
      if (format.enum) return [name, format.enum.find((choice) => choice === value) ?? defaultValue];
      const hasDefaultDuration = format === FORMATS.duration && defaultValue !== undefined;
      return [name, hasDefaultDuration ? (readDuration(errors, path, value) ?? defaultValue) : value];
    });
    return [[policy, Object.fromEntries(values.filter(([, value]) => value !== undefined))]];
  });
  return Object.fromEntries(policies);
}
