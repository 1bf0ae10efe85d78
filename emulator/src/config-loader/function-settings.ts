/** Applies a function's `env:` to the defaults of terraform/modules/policy. */
import {
  DEDUPLICATING_KINDS,
  DELAYING_KINDS,
  ENV_KEYS,
  millisecondsOf,
  ORDERING_KINDS,
  POLICY_NAMES,
} from '../model/index.js';
import type { FunctionConfig, Variables } from './config.ts';

/** Terraform takes these as numbers of seconds, and writes them back as `120s`. */
const SECONDS_VARIABLES = [
  'HANDLER_TIMEOUT',
  'DEDUP_LEASE',
  'DEDUP_RETENTION',
  'ORDER_LEASE',
  'ORDER_GAP_TIMEOUT',
];
/** Terraform leaves these out if they have their default. */
const OMITTED_IF_DEFAULT = ['LOG_LEVEL', 'STRICT_ATTRIBUTES', 'CHECK_WINDOWS', 'OUTBOX'] as const;

const toSeconds = (duration: string): number => millisecondsOf(duration) / 1_000;

const defaultVariables = (...names: readonly (keyof typeof ENV_KEYS)[]): Variables =>
  Object.fromEntries(names.map((name) => [name, String(Reflect.get(ENV_KEYS[name], 'default'))]));

/** Whether the republisher sends the function's delayed messages to its return topic. */
export const usesReturnTopic = (functionConfig: FunctionConfig): boolean =>
  DELAYING_KINDS.includes(functionConfig.kind) &&
  POLICY_NAMES.some((policy) => functionConfig[policy] !== undefined);

/** A process needs 160 MiB without any message, and 5 bytes for each byte in flight. */
export const maxBytesInFlight = (memoryBytes: number): string =>
  String(Math.floor((memoryBytes - 160 * 2 ** 20) / 5));

/** The platform's timeout and the ack deadline follow the handler's timeout, so that they cannot conflict. */
export function timeoutsOf(
  env: Variables,
): Readonly<{ handler: number; platform: number; ackDeadline: number }> {
  const handlerSeconds = toSeconds(env['HANDLER_TIMEOUT'] ?? ENV_KEYS.HANDLER_TIMEOUT.default);
  return { handler: handlerSeconds, platform: handlerSeconds + 10, ackDeadline: handlerSeconds + 30 };
}

/** Returns the variables of `env:` with their defaults, and those that follow from them. */
export function envVariables({ kind, env }: FunctionConfig): Variables {
  const omittedDefaults = defaultVariables(...OMITTED_IF_DEFAULT);
  const variables = {
    ...defaultVariables('HANDLER_TIMEOUT'),
    FUNCTION_TIMEOUT: `${timeoutsOf(env).platform}s`,
    MAX_BYTES_IN_FLIGHT: maxBytesInFlight(512 * 2 ** 20),
    ...(DEDUPLICATING_KINDS.includes(kind) && defaultVariables('DEDUP_LEASE', 'DEDUP_RETENTION')),
    ...(ORDERING_KINDS.includes(kind) && defaultVariables('ORDER_LEASE')),
    ...(DELAYING_KINDS.includes(kind) && defaultVariables('DELAY_LEDGER', 'DELAY_PAYLOADS')),
    ...(kind === 'saga' && { OUTBOX: 'on' }),
    ...Object.fromEntries(Object.entries(env).filter(([name, value]) => omittedDefaults[name] !== value)),
  };
  return Object.fromEntries(
    Object.entries(variables).map(([name, value]) => [
      name,
      SECONDS_VARIABLES.includes(name) ? `${toSeconds(value)}s` : value,
    ]),
  );
}
