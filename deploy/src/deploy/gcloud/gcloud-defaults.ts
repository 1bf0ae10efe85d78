/**
 * Resolves the defaults of a function for deploy/gcloud.sh, which has none of its own. `deploy` passes them in each run.
 * For a run by hand, `npm run generate` copies them to deploy/gcloud/model.bash.
 */
import {
  defaultBytesInFlight,
  envVariables,
  FUNCTION_INSTANCE,
  type FunctionKind,
  republisherBytesInFlight,
  timeoutsOf,
} from '../../config/index.ts';
import {
  CHANGE_SUBSCRIPTION,
  deliveryLimitsOf,
  FUNCTION_KEYS,
  FUNCTION_KINDS,
  RETRY_POLICY,
  SERVICE_MEMORY_SIZES,
} from '../../../../shared/src/config/index.ts';

/** Returns the variables of a function that has no `env:`, apart from those that follow --memory and --outbox. */
function defaultVariables(kind: FunctionKind): Readonly<Record<string, string>> {
  const { MAX_BYTES_IN_FLIGHT: _bytes, OUTBOX: _outbox, ...variables } = envVariables({ kind, env: {} });
  return variables;
}

const toSettings = (variables: Readonly<Record<string, string>>): string =>
  Object.entries(variables)
    .map(([name, value]) => `${name}=${value}`)
    .join(';');

/** Returns entries of the script's array `defaults`. Durations are in seconds. */
export function functionDefaults(): Readonly<Record<string, string | number | boolean | undefined>> {
  return {
    ...Object.fromEntries(
      FUNCTION_KINDS.flatMap((kind) => [
        [`variables_${kind}`, toSettings(defaultVariables(kind))],
        [`message_retention_${kind}`, deliveryLimitsOf(kind).retentionSeconds],
        [`attempts_${kind}`, deliveryLimitsOf(kind).maxDeliveryAttempts ?? ''],
      ]),
    ),
    function_timeout: timeoutsOf({}).platform,
    ack_deadline: timeoutsOf({}).ackDeadline,
    minimum_backoff: RETRY_POLICY.minimumBackoffSeconds,
    maximum_backoff: RETRY_POLICY.maximumBackoffSeconds,
    changes_filter: CHANGE_SUBSCRIPTION.keyFilter,
    changes_filter_bytes: CHANGE_SUBSCRIPTION.maxFilterBytes,
    changes_ack_deadline: CHANGE_SUBSCRIPTION.ackDeadlineSeconds,
    changes_retention: CHANGE_SUBSCRIPTION.retentionSeconds,
    changes_backoff: CHANGE_SUBSCRIPTION.backoffSeconds,
    ...FUNCTION_INSTANCE,
    max_instances: FUNCTION_KEYS.maxInstances.default,
    memory: FUNCTION_KEYS.memory.default,
    ...Object.fromEntries(
      SERVICE_MEMORY_SIZES.map((size) => [`bytes_in_flight_${size}`, defaultBytesInFlight(size)]),
    ),
    bytes_in_flight_app_engine: republisherBytesInFlight(false),
    bytes_in_flight_cloud_run: republisherBytesInFlight(true),
  };
}
