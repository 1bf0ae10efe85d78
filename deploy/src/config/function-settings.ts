/** Computes a function's environment variables from its `env:` section and the defaults. */
import {
  DEDUPLICATING_KINDS,
  DELAYING_KINDS,
  ENV_KEYS,
  FUNCTION_KEYS,
  millisecondsOf,
  ORDERING_KINDS,
  POLICY_NAMES,
} from '../../../shared/src/config/index.ts';
import type { FunctionConfig, Variables } from './config.ts';

/** Duration variables that are normalized to seconds, such as `120s`, to match the values that Terraform deploys. */
const SECONDS_VARIABLES = [
  'HANDLER_TIMEOUT',
  'DEDUP_LEASE',
  'DEDUP_RETENTION',
  'ORDER_LEASE',
  'ORDER_GAP_TIMEOUT',
];

/** The vCPUs of a function's instance, and the number of deliveries that it handles at once. */
export const FUNCTION_INSTANCE = { cpu: 1, concurrency: 80 } as const;

export const toSeconds = (duration: string): number => millisecondsOf(duration) / 1_000;

const defaultVariables = (...names: readonly (keyof typeof ENV_KEYS)[]): Variables =>
  Object.fromEntries(names.map((name) => [name, String(Reflect.get(ENV_KEYS[name], 'default'))]));

/** Whether delayed messages come back through the function's return topic. */
export const usesReturnTopic = (functionConfig: FunctionConfig): boolean =>
  functionConfig.kind === 'pipeline' ||
  (functionConfig.kind === 'delay' && POLICY_NAMES.some((policy) => functionConfig[policy] !== undefined));

/**
 * Returns how many bytes of messages a process with this much memory can handle at once. An idle process needs 160 MiB,
 * and each message byte in flight needs 5 more bytes.
 */
export const maxBytesInFlight = (memoryBytes: number): string =>
  String(Math.floor((memoryBytes - 160 * 2 ** 20) / 5));

export const defaultBytesInFlight = (memory: string = String(FUNCTION_KEYS.memory.default)): string =>
  maxBytesInFlight(parseInt(memory, 10) * 2 ** (memory.endsWith('Gi') ? 30 : 20));

/**
 * Derives the function timeout and the ack deadline from the handler timeout, so that they cannot conflict. All values
 * are in seconds.
 */
export function timeoutsOf(
  env: Variables,
): Readonly<{ handler: number; platform: number; ackDeadline: number }> {
  const handlerSeconds = toSeconds(env['HANDLER_TIMEOUT'] ?? ENV_KEYS.HANDLER_TIMEOUT.default);
  return { handler: handlerSeconds, platform: handlerSeconds + 10, ackDeadline: handlerSeconds + 30 };
}

/**
 * Returns a function's environment variables: the values in `env:`, the defaults, and derived values such as
 * `FUNCTION_TIMEOUT`.
 */
export function envVariables({
  kind,
  env,
  memory,
}: Pick<FunctionConfig, 'kind' | 'env' | 'memory'>): Variables {
  const variables = {
    ...defaultVariables('HANDLER_TIMEOUT', 'LOG_LEVEL', 'STRICT_ATTRIBUTES', 'CHECK_WINDOWS'),
    FUNCTION_TIMEOUT: `${timeoutsOf(env).platform}s`,
    MAX_BYTES_IN_FLIGHT: defaultBytesInFlight(memory),
    ...(DEDUPLICATING_KINDS.includes(kind) && defaultVariables('DEDUP_LEASE', 'DEDUP_RETENTION')),
    ...(ORDERING_KINDS.includes(kind) && defaultVariables('ORDER_LEASE')),
    ...(DELAYING_KINDS.includes(kind) && defaultVariables('DELAY_LEDGER', 'DELAY_PAYLOADS')),
    ...(kind === 'saga' && { OUTBOX: 'on' }),
    // A deployment sets OUTBOX only to turn it on.
    ...Object.fromEntries(Object.entries(env).filter(([name, value]) => name !== 'OUTBOX' || value === 'on')),
  };
  return Object.fromEntries(
    Object.entries(variables).map(([name, value]) => [
      name,
      SECONDS_VARIABLES.includes(name) ? `${toSeconds(value)}s` : value,
    ]),
  );
}
