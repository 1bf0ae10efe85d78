/** The rules for `env:` that the schema does not express. */
import type { Config, FunctionKind, Problem } from './config.ts';
import { CLAIMING, DELAYING, ORDERING, timeoutsOf, toSeconds } from './function-settings.ts';

const UNSETTABLE: readonly (readonly [RegExp, string])[] = [
  [/^(?:SOURCE_|TARGET_TOPIC$|SAGA_)/, 'it is derived from the keys from, to and module'],
  [/^(?:FIRESTORE_DATABASE|COLLECTION_PREFIX)$/, 'it is derived from the top-level key database'],
  [/^(?:GOOGLE_CLOUD_PROJECT|TASKS_LOCATION)$/, 'it is derived from the top-level keys project and region'],
  [/^REPUBLISHER_(?:SERVICE|URL)/, 'it is derived from the top-level key republisher'],
  [/^(?:SELECT|EXPIRE|DEBOUNCE|LATEST)_/, 'it is derived from the keys select, expire, debounce and latest'],
  [/^FUNCTION_TIMEOUT$/, 'it is derived from HANDLER_TIMEOUT'],
  [
    /^(?:ALLOWED_TOPICS|CONSUMER|DEAD_LETTER_TOPIC|DELAY_QUEUES?|FUNCTION_TARGET|LOG_EXECUTION_ID|RETURN_\w+|WAKE_\w+|\w+_EMULATOR_HOST)$/,
    'it is derived. Remove it',
  ],
  [
    /^(?:DEDUP_STORE$|REDIS_|POSTGRES_)/,
    'this file only supports Firestore. Use the Terraform module "guarantee" for Redis or Postgres',
  ],
  [/^ORDER_GAP$/, 'it is deprecated. Use ORDER_ON_GAP'],
  [/^ORDER_POISON$/, 'it is deprecated. Use ORDER_ON_POISON'],
  [/PASSWORD|SECRET|TOKEN|API_?KEY/, 'everybody who may view the function could read the secret'],
];

/** Returns the reason why the schema omits a variable that is more than a typo. */
export const explainUnsettable = (name: string): string | undefined =>
  UNSETTABLE.find(([pattern]) => pattern.test(name))?.[1];

/** The first match applies. Other variables are for every kind. */
const KINDS: readonly (readonly [RegExp, readonly FunctionKind[]])[] = [
  [/^DEDUP_ON_STORE_UNAVAILABLE$/, ['dedup', 'pipeline']],
  [/^(?:DELAY_SPREAD|REPUBLISHER_OUTAGE)$/, ['pipeline', 'saga']],
  [/^OUTBOX$/, ['dedup', 'delay', 'fifo', 'pipeline']],
  [/^DEDUP_/, CLAIMING],
  [/^ORDER_/, ORDERING],
  [/^DELAY_/, DELAYING],
];

const MAX_ACK_DEADLINE_SECONDS = 600;
/** terraform/modules/policy accepts a lease that ends within 18 retries of 10 seconds. */
const MAX_DEDUP_LEASE_SECONDS = 180;

export function* variableProblems({ functions }: Config): Generator<Problem> {
  for (const [name, { kind, env }] of Object.entries(functions)) {
    const problem = (variable: string, text: string): Problem => ({
      keys: ['functions', name, 'env', variable],
      text: `${variable} of ${name} ${text}`,
    });
    for (const variable of Object.keys(env)) {
      const kinds = KINDS.find(([pattern]) => pattern.test(variable))?.[1] ?? [kind];
      if (!kinds.includes(kind))
        yield problem(variable, `does not apply to the kind ${kind}, only to ${kinds.join(', ')}. Remove it`);
    }
    if (env['OUTBOX_RETENTION'] !== undefined && kind !== 'saga' && env['OUTBOX'] !== 'on') {
      yield problem('OUTBOX_RETENTION', 'has no effect without OUTBOX: "on"');
    }
    const { handler, ackDeadline } = timeoutsOf(env);
    if (ackDeadline > MAX_ACK_DEADLINE_SECONDS) {
      const limit = MAX_ACK_DEADLINE_SECONDS - (ackDeadline - handler);
      yield problem(
        'HANDLER_TIMEOUT',
        `is too long for Pub/Sub's longest ack deadline. Use at most ${limit}s`,
      );
    }
    if (toSeconds(env['DEDUP_LEASE'] ?? '0s') > MAX_DEDUP_LEASE_SECONDS) {
      yield problem(
        'DEDUP_LEASE',
        `is so long that a message could use up its delivery attempts during one claim. Use at most ${MAX_DEDUP_LEASE_SECONDS}s`,
      );
    }
  }
}
