/**
 * Parses environment variables for the functions and the republisher. Each error is a ConfigError that names the
 * variable, its value and the expected form.
 */
import { bytesFor } from '../core/memory-limit.ts';
import { type Duration, toMilliseconds } from '../core/duration.ts';
import { type ConfigError, describedOptionError } from '../core/errors.ts';
import { anyText, hostAndPort, isObject, listOf, text } from '../core/options.ts';
import { formatValue } from '../core/format-value.ts';

export const DEFAULT_COLLECTION_PREFIX = 'pubsub-guarantees';

export type Environment = Readonly<Record<string, string | undefined>>;

/** An empty variable counts as unset, because templates often produce empty values. */
export function optional(environment: Environment, variable: string): string | undefined {
  isObject('environment', environment);
  text('variable', variable);
  const value = environment[variable]?.trim();
  return value === '' ? undefined : value;
}

export function required(environment: Environment, variable: string, accepted: string): string {
  const value = optional(environment, variable);
  if (value === undefined) throw bad(variable, value, accepted);
  return value;
}

export function topic(environment: Environment, projectId: string, variable: string): string {
  return fullName(
    projectId,
    'topics',
    variable,
    required(environment, variable, 'a topic ID or projects/P/topics/T'),
  );
}

export function fullName(
  project: string,
  kind: 'topics' | 'subscriptions',
  variable: string,
  value: string,
): string {
  for (const argument of [project, kind, value]) anyText('name', argument);
  if (new RegExp(`^projects/[^/\\s]+/${kind}/[^/\\s]+$`).test(value)) return value;
  if (!/^[A-Za-z][A-Za-z0-9._~+%-]{2,254}$/.test(value)) {
    throw bad(
      variable,
      value,
      `an ID of 3 to 255 characters that begins with a letter, or projects/P/${kind}/ID`,
    );
  }
  return `projects/${project}/${kind}/${value}`;
}

/** Returns one of the accepted values. The first is the default. */
export function choice<Value extends string>(
  environment: Environment,
  variable: string,
  accepted: readonly [Value, ...Value[]],
): Value {
  listOf(text, 'a list of words')('accepted', accepted);
  const value = optional(environment, variable) ?? accepted[0];
  const match = accepted.find((candidate) => candidate === value);
  if (match === undefined) throw bad(variable, value, accepted.join(' or '));
  return match;
}

export function duration(
  environment: Environment,
  variable: string,
  defaultValue: Duration,
  limits: Readonly<{ least?: Duration; most?: Duration }> = {},
): Duration {
  const { least = '1ms', most } = limits;
  const value = optional(environment, variable) ?? defaultValue;
  const milliseconds = toMilliseconds(value, variable);
  if (milliseconds < toMilliseconds(least)) throw bad(variable, value, `at least ${least}`);
  if (most !== undefined && milliseconds > toMilliseconds(most))
    throw bad(variable, value, `at most ${most}`);
  return value as Duration;
}

/** The emulator addresses. An absent address means Google's service. */
export type Emulators = Readonly<{ pubsub?: string; firestore?: string; tasks?: string }>;

/**
 * Reads `PUBSUB_EMULATOR_HOST`, `FIRESTORE_EMULATOR_HOST` and `CLOUD_TASKS_EMULATOR_HOST`. Rejects a malformed address,
 * which would cause unexplained timeouts, and any address on a deployed instance.
 */
export function emulators(environment: Environment): Emulators {
  const pubsub = emulatorHost(environment, 'PUBSUB_EMULATOR_HOST');
  const firestore = emulatorHost(environment, 'FIRESTORE_EMULATOR_HOST');
  const tasks = emulatorHost(environment, 'CLOUD_TASKS_EMULATOR_HOST');
  return {
    ...(pubsub !== undefined && { pubsub }),
    ...(firestore !== undefined && { firestore }),
    ...(tasks !== undefined && { tasks }),
  };
}

function emulatorHost(environment: Environment, variable: string): string | undefined {
  isObject('environment', environment);
  // Not trimmed, because Google's clients do not trim it.
  const value = environment[variable];
  if (value === undefined || value === '') return undefined;
  hostAndPort(variable, value);
  const deployedVariable = DEPLOYED_INSTANCE_VARIABLES.find(
    (name) => optional(environment, name) !== undefined,
  );
  if (deployedVariable === undefined) return value;
  const deploymentEvidence = `${deployedVariable} is ${JSON.stringify(optional(environment, deployedVariable))}`;
  throw bad(variable, value, `no value, because this is a deployed instance (${deploymentEvidence})`);
}

/**
 * Variables that only a deployed instance has: https://cloud.google.com/run/docs/container-contract#env-vars and
 * https://cloud.google.com/appengine/docs/standard/nodejs/runtime#environment_variables. GAE_ENV and GAE_SERVICE are
 * excluded, because the local republisher has them too.
 */
const DEPLOYED_INSTANCE_VARIABLES = [
  'K_SERVICE',
  'K_REVISION',
  'GAE_INSTANCE',
  'GAE_DEPLOYMENT_ID',
  'GAE_VERSION',
];

/** Validates the email address of a service account. */
export function email(
  variable: string,
  value: string,
  accepted = 'the email address of a service account',
): string {
  text('value', value);
  if (!/^[^@\s]+@[^@\s]+$/.test(value)) throw bad(variable, value, accepted);
  return value;
}

/**
 * Returns the full queue names from `DELAY_QUEUE` or the comma-separated `DELAY_QUEUES`. A bare ID requires
 * `TASKS_LOCATION`.
 */
export function delayQueues(environment: Environment, project: string): readonly string[] {
  const queueList = optional(environment, 'DELAY_QUEUES');
  if (queueList === undefined) {
    const accepted = `${ACCEPTED_QUEUE_FORMATS}, or several in DELAY_QUEUES`;
    return [queueName(environment, project, 'DELAY_QUEUE', required(environment, 'DELAY_QUEUE', accepted))];
  }
  const singleQueue = optional(environment, 'DELAY_QUEUE');
  if (singleQueue !== undefined)
    throw bad('DELAY_QUEUE', singleQueue, 'no value, because DELAY_QUEUES is set');
  return queueNames(environment, project, 'DELAY_QUEUES', queueList);
}

/** Returns the queues in `DRAINING_QUEUES`, which get no new tasks but still dispatch their remaining tasks. */
export function drainingQueues(environment: Environment, project: string): readonly string[] {
  const queueList = optional(environment, 'DRAINING_QUEUES');
  return queueList === undefined ? [] : queueNames(environment, project, 'DRAINING_QUEUES', queueList);
}

function queueNames(
  environment: Environment,
  project: string,
  variable: string,
  queueList: string,
): readonly string[] {
  const names = queueList.split(',').map((value) => queueName(environment, project, variable, value.trim()));
  const duplicateName = names.find((name, index) => names.indexOf(name) !== index);
  if (duplicateName !== undefined)
    throw bad(variable, queueList, `a list without duplicates, but ${duplicateName} appears twice`);
  return names;
}

/** Returns a full queue name. A bare ID requires `TASKS_LOCATION`. */
export const taskQueue = (environment: Environment, project: string, variable: string): string =>
  queueName(environment, project, variable, required(environment, variable, ACCEPTED_QUEUE_FORMATS));

const ACCEPTED_QUEUE_FORMATS = 'a queue ID together with TASKS_LOCATION, or projects/P/locations/L/queues/Q';

function queueName(environment: Environment, project: string, variable: string, value: string): string {
  if (/^projects\/[^/\s,]+\/locations\/[^/\s,]+\/queues\/[^/\s,]+$/.test(value)) return value;
  if (!/^[A-Za-z0-9-]{1,100}$/.test(value)) throw bad(variable, value, ACCEPTED_QUEUE_FORMATS);
  const location = required(
    environment,
    'TASKS_LOCATION',
    `a region such as us-central1, or a full ${variable}`,
  );
  if (!/^[a-z0-9-]+$/.test(location)) throw bad('TASKS_LOCATION', location, 'a region such as us-central1');
  return `projects/${project}/locations/${location}/queues/${value}`;
}

/** `REPUBLISHER_SERVICE`, the ID of an App Engine service; undefined when it is not set. */
export function republisherService(environment: Environment): string | undefined {
  const value = optional(environment, 'REPUBLISHER_SERVICE');
  if (value !== undefined && !/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(value)) {
    throw bad('REPUBLISHER_SERVICE', value, "an App Engine service's ID");
  }
  return value;
}

/** Reads `FIRESTORE_DATABASE` and `COLLECTION_PREFIX`. */
export const firestoreNames = (
  environment: Environment,
): Readonly<{ database: string; collectionPrefix: string }> => ({
  database: database(environment),
  collectionPrefix: collectionPrefix(environment),
});

/**
 * Returns the Redis prefix of claims, and the marker key that records when this Redis was first used. The default
 * prefix is short, because every record repeats it.
 */
export function redisNames(environment: Environment): Readonly<{ prefix: string; marker: string }> {
  const collectionNamePrefix = collectionPrefix(environment);
  const defaultPrefix =
    collectionNamePrefix === DEFAULT_COLLECTION_PREFIX ? 'ps-once:' : `${collectionNamePrefix}:claims:`;
  const prefix = optional(environment, 'REDIS_PREFIX') ?? defaultPrefix;
  return { prefix, marker: `since:${prefix}` };
}

/**
 * Reads the assumptions for `checkTimeouts` that only the deployer knows. `isDelayed` means that deduplication follows
 * delayed delivery.
 */
export function declaredWindows(
  environment: Environment,
  isDelayed: boolean,
): Readonly<{ publisherRepeatsWithin: Duration; delaySpread?: Duration; republisherOutage?: Duration }> {
  const zeroMinimum = { least: '0s' } as const;
  return {
    publisherRepeatsWithin: duration(environment, 'PUBLISHER_REPEATS_WITHIN', '0s', zeroMinimum),
    ...(isDelayed && {
      delaySpread: duration(environment, 'DELAY_SPREAD', '0s', zeroMinimum),
      republisherOutage: duration(environment, 'REPUBLISHER_OUTAGE', '1d', zeroMinimum),
    }),
  };
}

function collectionPrefix(environment: Environment): string {
  const value = optional(environment, 'COLLECTION_PREFIX') ?? DEFAULT_COLLECTION_PREFIX;
  if (!/^[A-Za-z][A-Za-z0-9-]{0,99}$/.test(value)) {
    throw bad('COLLECTION_PREFIX', value, 'letters, digits and hyphens, beginning with a letter');
  }
  return value;
}

function database(environment: Environment): string {
  const value = optional(environment, 'FIRESTORE_DATABASE') ?? '(default)';
  if (!/^(\(default\)|[a-z][a-z0-9-]{0,62})$/.test(value)) {
    throw bad(
      'FIRESTORE_DATABASE',
      value,
      'a database ID: lower-case letters, digits and hyphens, or (default)',
    );
  }
  return value;
}

export const isHttpUrl = (url: string): boolean =>
  typeof url === 'string' && URL.canParse(url) && /^https?:/.test(url);

/**
 * Validates a task's target URL. Cloud Tasks requires `https` for a task with a token
 * (https://cloud.google.com/tasks/docs/creating-http-target-tasks). The emulator also accepts `http`.
 */
export function calledUrl(environment: Environment, variable: string, value: string | undefined): string {
  const isLocal = optional(environment, 'CLOUD_TASKS_EMULATOR_HOST') !== undefined;
  if (value !== undefined && isHttpUrl(value) && (isLocal || value.startsWith('https:'))) return value;
  const accepted = isLocal
    ? 'an http or https URL'
    : 'an https URL. An http URL requires CLOUD_TASKS_EMULATOR_HOST';
  throw bad(variable, value, accepted);
}

export function project(environment: Environment): string {
  const value = required(environment, 'GOOGLE_CLOUD_PROJECT', 'the project ID');
  if (/[\s/]/.test(value)) throw bad('GOOGLE_CLOUD_PROJECT', value, 'the project ID');
  return value;
}

/** Returns ConfigError `INVALID_OPTION` for a variable. */
export function bad(variable: string, value: string | undefined, accepted: string): ConfigError {
  const quotedValue = typeof value === 'string' ? JSON.stringify(value) : formatValue(value);
  const displayedValue = value === undefined ? 'not set' : quotedValue;
  return describedOptionError(variable, displayedValue, accepted);
}

/** Like `bad`, for a secret value. `description` describes the value without revealing it. */
export function badSecret(variable: string, description: string, accepted: string): ConfigError {
  for (const argument of [variable, description, accepted]) anyText('name', argument);
  return describedOptionError(variable, description, accepted);
}

const MIB = 1_048_576;
/** The Terraform modules' default, for a platform that reports no memory limit. */
const DEFAULT_MEMORY_BYTES = 512 * MIB;

/** Reads `MAX_BYTES_IN_FLIGHT`. The default is derived from `GAE_MEMORY_MB` or the operating system's memory limit. */
export function maxBytesInFlight(environment: Environment): number {
  const variable = 'MAX_BYTES_IN_FLIGHT';
  const value = optional(environment, variable);
  if (value === undefined) return bytesFor(memoryBytes(environment));
  if (!/^[0-9]{1,12}$/.test(value) || Number(value) < MIB) {
    throw bad(variable, value, `an integer number of bytes, at least ${MIB}`);
  }
  return Number(value);
}

function memoryBytes(environment: Environment): number {
  const appEngineMemoryMb = Number(optional(environment, 'GAE_MEMORY_MB'));
  if (appEngineMemoryMb > 0) return appEngineMemoryMb * 1_000_000;
  const limit = process.constrainedMemory();
  // Without a limit, Node returns 0 or a huge number.
  return limit > 0 && limit < Number.MAX_SAFE_INTEGER ? limit : DEFAULT_MEMORY_BYTES;
}
