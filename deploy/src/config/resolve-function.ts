/** Resolves a function into inputs of the Terraform module `guarantee`, so that `stack` uses none of its defaults. */
import {
  deliveryLimitsOf,
  ENV_KEYS,
  FUNCTION_KEYS,
  POLICY_NAMES,
  RETRY_POLICY,
} from '../../../shared/src/config/index.ts';
import { type FunctionConfig, mapValues } from './config.ts';
import { defaultBytesInFlight, FUNCTION_INSTANCE, timeoutsOf, toSeconds } from './function-settings.ts';

/** The variables that `guarantee` always has a value for. The function itself applies the other defaults. */
const MODULE_VARIABLES = [
  'CHECK_WINDOWS',
  'DELAY_LEDGER',
  'DELAY_PAYLOADS',
  'LOG_LEVEL',
  'OUTBOX',
  'STRICT_ATTRIBUTES',
] as const;

export function resolveFunction(each: FunctionConfig): object {
  const { env, memory } = each;
  const { ORDER_GAP_TIMEOUT: gapTimeout, MAX_BYTES_IN_FLIGHT: maxBytes = defaultBytesInFlight(memory) } = env;
  return {
    kind: each.kind,
    from: each.from,
    ...(each.kind === 'saga' ? { to: null, steps: each.steps } : { to: each.to, steps: [] }),
    filter: each.filter ?? null,
    orderingKeys: each.orderingKeys ?? false,
    store: each.store ?? FUNCTION_KEYS.store.default,
    env: { ...Object.fromEntries(MODULE_VARIABLES.map((name) => [name, ENV_KEYS[name].default])), ...env },
    policies: Object.fromEntries(POLICY_NAMES.map((name) => [name, each[name]])),
    limits: resolveLimits(each),
    service: { ...resolveInstances(each), max_bytes_in_flight: Number(maxBytes) },
    gap_timeout_seconds: gapTimeout === undefined ? null : toSeconds(gapTimeout),
  };
}

/** Returns the input `limits`. */
export function resolveLimits({
  kind,
  env,
}: Pick<FunctionConfig, 'kind' | 'env'>): Readonly<Record<string, number>> {
  const { handler, platform, ackDeadline } = timeoutsOf(env);
  const durations = {
    dedup_lease_seconds: 'DEDUP_LEASE',
    dedup_retention_seconds: 'DEDUP_RETENTION',
    order_lease_seconds: 'ORDER_LEASE',
  } as const;
  return {
    handler_timeout_seconds: handler,
    function_timeout_seconds: platform,
    ack_deadline_seconds: ackDeadline,
    minimum_backoff_seconds: RETRY_POLICY.minimumBackoffSeconds,
    maximum_backoff_seconds: RETRY_POLICY.maximumBackoffSeconds,
    message_retention_seconds: deliveryLimitsOf(kind).retentionSeconds,
    ...mapValues(durations, (name) => toSeconds(env[name] ?? ENV_KEYS[name].default)),
  };
}

/** Returns the input `service`, without `max_bytes_in_flight`. */
export const resolveInstances = ({
  memory,
  maxInstances,
}: Pick<FunctionConfig, 'memory' | 'maxInstances'>): object => ({
  cpu: FUNCTION_INSTANCE.cpu,
  memory: memory ?? FUNCTION_KEYS.memory.default,
  concurrency: FUNCTION_INSTANCE.concurrency,
  min_instances: 0,
  max_instances: maxInstances ?? FUNCTION_KEYS.maxInstances.default,
});
