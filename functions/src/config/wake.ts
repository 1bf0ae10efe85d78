/**
 * Reads the variables for wake-ups. A wake-up is a task that calls the function when a stream's failed message is due
 * for a retry. Without WAKE_QUEUE, only the sweep retries.
 */
import {
  bad,
  calledUrl,
  email,
  type Environment,
  optional,
  required,
  taskQueue,
} from 'pubsub-guarantees/environment';

export type WakeConfig = Readonly<{
  /** The full queue name. Unlike the delay queue, this queue limits attempts. */
  queue: string;
  /** The function's URL, which is also the token's audience. */
  url: string;
  /** The email address of the service account that calls the function. */
  serviceAccount: string;
}>;

const WAKE_VARIABLES = ['WAKE_QUEUE', 'WAKE_URL', 'WAKE_SERVICE_ACCOUNT'] as const;

/** Returns undefined if wake-ups are off. `hasStreams` means that the function orders messages. Throws ConfigError. */
export function wakeConfig(
  environment: Environment,
  project: string,
  hasStreams: boolean,
): WakeConfig | undefined {
  if (!hasStreams || optional(environment, 'WAKE_QUEUE') === undefined) {
    const expectedValue = hasStreams
      ? 'no value, unless WAKE_QUEUE is set'
      : 'no value, except in a fifo or pipeline function';
    for (const variable of WAKE_VARIABLES) {
      const value = optional(environment, variable);
      if (value !== undefined) throw bad(variable, value, expectedValue);
    }
    return undefined;
  }
  const expectedAccount =
    'the email address of an account that may call this function (needed with WAKE_QUEUE)';
  return {
    queue: taskQueue(environment, project, 'WAKE_QUEUE'),
    url: readWakeUrl(environment),
    serviceAccount: email(
      'WAKE_SERVICE_ACCOUNT',
      required(environment, 'WAKE_SERVICE_ACCOUNT', expectedAccount),
      expectedAccount,
    ),
  };
}

function readWakeUrl(environment: Environment): string {
  const expectedValue = 'the https URL of this function, without a path (needed with WAKE_QUEUE)';
  const value = calledUrl(environment, 'WAKE_URL', required(environment, 'WAKE_URL', expectedValue));
  const { pathname, search, hash } = new URL(value);
  if (pathname !== '/' || search !== '' || hash !== '') throw bad('WAKE_URL', value, expectedValue);
  return value;
}
