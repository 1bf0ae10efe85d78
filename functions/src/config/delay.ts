/** Reads a function's variables for delayed delivery. */
import {
  bad,
  calledUrl,
  delayQueues,
  email,
  type Environment,
  optional,
  republisherService,
  required,
  topic,
} from 'pubsub-guarantees/environment';
import { envChoice } from './env-keys.ts';

export type DelayConfig = Readonly<{
  /** Full queue names. Each task's name selects one of them. */
  queues: readonly string[];
  /** The full name of the topic that receives due messages. */
  topic: string;
  republisher: Readonly<{ service: string }> | Readonly<{ url: string; serviceAccount: string }>;
  /** Which delayed messages have an entry in the schedule ledger: those with a `scheduleKey`, all, or none. */
  ledger: 'keys' | 'all' | 'off';
  /** Whether a message that does not fit a task waits in Firestore. */
  payloads: boolean;
}>;

/** `topicVariable` names the destination of delayed messages. Throws ConfigError. */
export function delayConfig(
  environment: Environment,
  project: string,
  topicVariable: 'SOURCE_TOPIC' | 'TARGET_TOPIC' | 'SAGA_TOPIC',
): DelayConfig {
  return {
    queues: delayQueues(environment, project),
    topic: topic(environment, project, topicVariable),
    republisher: readRepublisher(environment),
    ledger: envChoice(environment, 'DELAY_LEDGER'),
    payloads: envChoice(environment, 'DELAY_PAYLOADS') === 'on',
  };
}

function readRepublisher(environment: Environment): DelayConfig['republisher'] {
  const url = optional(environment, 'REPUBLISHER_URL');
  const service = republisherService(environment);
  const account = optional(environment, 'REPUBLISHER_SERVICE_ACCOUNT');
  if (url === undefined) {
    if (account !== undefined)
      throw bad('REPUBLISHER_SERVICE_ACCOUNT', account, 'no value, unless REPUBLISHER_URL is set');
    // The service of appengine/app.template.yaml. If the app lacks it, Cloud Tasks calls the service `default`.
    return { service: service ?? 'republisher' };
  }
  if (service !== undefined)
    throw bad('REPUBLISHER_SERVICE', service, 'no value, because REPUBLISHER_URL is set');
  const expectedDescription = 'the email address of the account that calls REPUBLISHER_URL';
  const variable = 'REPUBLISHER_SERVICE_ACCOUNT';
  const validatedUrl = calledUrl(environment, 'REPUBLISHER_URL', url);
  return {
    url: validatedUrl,
    serviceAccount: email(
      variable,
      required(environment, variable, expectedDescription),
      expectedDescription,
    ),
  };
}
