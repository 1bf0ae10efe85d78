/** Reads the variables of the `saga` function. */
import { bad, choice, type Environment, optional, required, topic } from 'pubsub-guarantees/environment';

export type SagaConfig = Readonly<{
  /** The full name of the topic that receives starts, replies and timers. */
  topic: string;
  /** The file whose default export is the list of definitions, as it was given. */
  module: string;
}>;

/** Throws ConfigError for an invalid variable, or for one that only other functions support. */
export function sagaConfig(environment: Environment, project: string): SagaConfig {
  const targetTopic = optional(environment, 'TARGET_TOPIC');
  if (targetTopic !== undefined)
    throw bad('TARGET_TOPIC', targetTopic, 'no value in a saga function, because each step names its topic');
  // The instance, its event's claim and its outgoing messages commit together, so they need one database.
  choice(environment, 'DEDUP_STORE', ['firestore']);
  choice(environment, 'DEDUP_ON_STORE_UNAVAILABLE', ['retry']);
  choice(environment, 'DEDUP_ON_CONFLICT', ['deadLetter', 'ack']);
  return {
    topic: topic(environment, project, 'SAGA_TOPIC'),
    module: required(
      environment,
      'SAGA_MODULE',
      'a file whose default export is the list of definitions, for example sagas.js',
    ),
  };
}
