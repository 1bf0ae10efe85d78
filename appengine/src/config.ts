/**
 * Reads and validates the republisher's environment variables at startup. It never starts without a way to authenticate
 * its callers.
 */
import {
  bad,
  calledUrl,
  delayQueues,
  drainingQueues,
  email,
  type Emulators,
  emulators,
  type Environment,
  firestoreNames,
  fullName,
  isHttpUrl,
  maxBytesInFlight,
  optional,
  project as projectOf,
  republisherService,
  required,
  topic,
} from 'pubsub-guarantees/environment';
import type { Callers } from './auth.ts';

export type Config = Readonly<{
  project: string;
  port: number;
  /** Loopback on the local stack. If absent, the server listens on all interfaces. */
  host?: string;
  /** `projects/…/topics/…` */
  allowedTopics: readonly string[];
  deadLetterTopic: string;
  /** The full names of the queues that receive follow-up tasks. */
  queues: readonly string[];
  /** The address at which the queue calls this republisher. */
  target:
    | Readonly<{ appEngine: Readonly<{ service?: string }> }>
    | Readonly<{ url: string; serviceAccount: string; audience: string }>;
  callers: Callers;
  /** Where the functions keep their schedules and payloads. */
  firestore: Readonly<{ database: string; collectionPrefix: string }>;
  /** The queue's attempt limit, if it has one. */
  maxAttempts?: number;
  /** The limit on task and payload bytes that the process handles at once. */
  maxBytesInFlight: number;
  /** The emulator addresses. */
  emulators: Emulators;
}>;

/** Throws ConfigError. */
export function readConfig(environment: Environment): Config {
  const emulatorHosts = emulators(environment);
  const project = projectOf(environment);
  const allowedTopicList = required(
    environment,
    'ALLOWED_TOPICS',
    'topic IDs or full names, separated by commas',
  );
  const maxAttempts = readInteger(environment, 'QUEUE_MAX_ATTEMPTS', 1, 1_000_000);
  const queues = delayQueues(environment, project);
  const callers = readCallers(environment, [...queues, ...drainingQueues(environment, project)]);
  return {
    project,
    port: readInteger(environment, 'PORT', 0, 65_535) ?? 8080,
    ...(emulatorHosts.tasks !== undefined && { host: '127.0.0.1' }),
    emulators: emulatorHosts,
    allowedTopics: allowedTopicList
      .split(',')
      .map((name) => fullName(project, 'topics', 'ALLOWED_TOPICS', name.trim())),
    deadLetterTopic: topic(environment, project, 'DEAD_LETTER_TOPIC'),
    queues,
    target: readTarget(environment, callers),
    callers,
    firestore: firestoreNames(environment),
    maxBytesInFlight: maxBytesInFlight(environment),
    ...(maxAttempts !== undefined && { maxAttempts }),
  };
}

function readCallers(environment: Environment, callingQueues: readonly string[]): Callers {
  // App Engine strips its own headers from external requests. Cloud Run, which sets K_SERVICE, does not, so those
  // headers cannot be trusted there.
  const isOnAppEngine =
    optional(environment, 'GAE_ENV') === 'standard' && optional(environment, 'K_SERVICE') === undefined;
  // The header contains only the queue ID.
  const queueIds = callingQueues.map((name) => name.slice(name.lastIndexOf('/') + 1));
  const appEngine: Callers['appEngine'] = isOnAppEngine ? { queues: queueIds } : false;
  const audience = optional(environment, 'OIDC_AUDIENCE');
  const serviceAccount = optional(environment, 'OIDC_SERVICE_ACCOUNT');
  if (isOnAppEngine && audience === undefined && serviceAccount === undefined) return { appEngine };
  const whenRequired = isOnAppEngine ? 'together with the other OIDC variable' : 'outside App Engine';
  const accountsDescription = `the email address of the calling service account (needed ${whenRequired})`;
  return {
    appEngine,
    oidc: {
      audiences: readList(
        environment,
        'OIDC_AUDIENCE',
        `the audience of the queue's tokens (needed ${whenRequired})`,
      ),
      serviceAccounts: readList(environment, 'OIDC_SERVICE_ACCOUNT', accountsDescription).map((value) =>
        email('OIDC_SERVICE_ACCOUNT', value),
      ),
    },
  };
}

/** New tasks use the first value. All values are accepted. */
function readList(environment: Environment, variable: string, expectedFormat: string): readonly string[] {
  const values = required(environment, variable, expectedFormat)
    .split(',')
    .map((value) => value.trim());
  if (values.includes(''))
    throw bad(variable, values.join(','), `${expectedFormat}, or a comma-separated list`);
  return values;
}

function readTarget(environment: Environment, { appEngine, oidc }: Callers): Config['target'] {
  const url = optional(environment, 'REPUBLISHER_URL');
  const service = republisherService(environment);
  if (url !== undefined && service !== undefined) {
    throw bad('REPUBLISHER_SERVICE', service, 'no value, because REPUBLISHER_URL is set');
  }
  const configuredAccount = optional(environment, 'REPUBLISHER_SERVICE_ACCOUNT');
  if (url === undefined && appEngine !== false) {
    if (configuredAccount !== undefined && oidc === undefined) {
      throw bad(
        'REPUBLISHER_SERVICE_ACCOUNT',
        configuredAccount,
        'no value on App Engine, unless OIDC_SERVICE_ACCOUNT is set',
      );
    }
    const targetService = service ?? optional(environment, 'GAE_SERVICE');
    return { appEngine: targetService === undefined ? {} : { service: targetService } };
  }
  if (service !== undefined) throw bad('REPUBLISHER_SERVICE', service, 'no value outside App Engine');
  if (oidc === undefined) {
    throw bad(
      'REPUBLISHER_URL',
      url,
      'no value on App Engine, unless OIDC_AUDIENCE and OIDC_SERVICE_ACCOUNT are set',
    );
  }
  const [audience = ''] = oidc.audiences;
  if (url === undefined && !isHttpUrl(audience)) {
    throw bad('REPUBLISHER_URL', url, 'the https URL at which the queue calls this republisher');
  }
  const targetUrl = calledUrl(environment, 'REPUBLISHER_URL', url ?? audience);
  const serviceAccount = configuredAccount ?? oidc.serviceAccounts[0] ?? '';
  if (!oidc.serviceAccounts.includes(serviceAccount)) {
    throw bad(
      'REPUBLISHER_SERVICE_ACCOUNT',
      serviceAccount,
      'an account in OIDC_SERVICE_ACCOUNT, or no value',
    );
  }
  return { url: targetUrl, serviceAccount, audience };
}

function readInteger(
  environment: Environment,
  variable: string,
  min: number,
  max: number,
): number | undefined {
  const value = optional(environment, variable);
  if (value === undefined) return undefined;
  if (!/^[0-9]{1,7}$/.test(value) || Number(value) < min || Number(value) > max) {
    throw bad(variable, value, `an integer from ${min} to ${max}`);
  }
  return Number(value);
}
