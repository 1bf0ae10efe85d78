/**
 * The environment variables that users cannot set in a function's `env:` section, each with the reason for the error
 * message.
 */
import { POLICY_NAMES } from '../../../shared/src/config/index.ts';

const UNSETTABLE_VARIABLES: readonly (readonly [RegExp, string])[] = [
  [/^(?:SOURCE_|TARGET_TOPIC$|SAGA_)/, 'it is derived from the keys from, to and module'],
  [/^(?:FIRESTORE_DATABASE|COLLECTION_PREFIX)$/, 'it is derived from the top-level key database'],
  [/^(?:GOOGLE_CLOUD_PROJECT|TASKS_LOCATION)$/, 'it is derived from the top-level keys project and region'],
  [/^REPUBLISHER_(?:SERVICE|URL)/, 'it is derived from the top-level key republisher'],
  [
    new RegExp(`^(?:${POLICY_NAMES.join('|').toUpperCase()})_`),
    `it is derived from the keys ${POLICY_NAMES.join(', ')}`,
  ],
  [/^FUNCTION_TIMEOUT$/, 'it is derived from HANDLER_TIMEOUT'],
  [
    /^(?:ALLOWED_TOPICS|CONSUMER|DEAD_LETTER_TOPIC|DELAY_QUEUES?|FUNCTION_TARGET|LOG_EXECUTION_ID|RETURN_\w+|WAKE_\w+|\w+_EMULATOR_HOST)$/,
    'it is derived. Remove it',
  ],
  [
    /^(?:DEDUP_STORE|REDIS_URL|POSTGRES_URL)$/,
    'it is derived from the key store and the top-level key stores',
  ],
  [/^REDIS_ALLOW_EVICTION$/, 'it is derived from the key stores.redis.allowEviction'],
  [/^(?:REDIS|POSTGRES)_/, 'this file uses its default. Use the Terraform module "guarantee" to change it'],
  [/PASSWORD|SECRET|TOKEN|API_?KEY/, 'everybody who may view the function could read the secret'],
];

/** Returns why a known variable cannot be set, or undefined if the name is not such a variable. */
export const explainUnsettable = (name: string): string | undefined =>
  UNSETTABLE_VARIABLES.find(([pattern]) => pattern.test(name))?.[1];
