/** Applies a function's `env:` to the defaults of terraform/modules/policy. */
import type { FunctionConfig, FunctionKind, Variables } from './config.ts';

export const CLAIMING: readonly FunctionKind[] = ['dedup', 'pipeline', 'saga'];
export const ORDERING: readonly FunctionKind[] = ['fifo', 'pipeline'];
export const DELAYING: readonly FunctionKind[] = ['delay', 'pipeline', 'saga'];

/** Terraform takes these as numbers of seconds, and writes them back as `120s`. */
const IN_SECONDS = ['HANDLER_TIMEOUT', 'DEDUP_LEASE', 'DEDUP_RETENTION', 'ORDER_LEASE', 'ORDER_GAP_TIMEOUT'];
/** Terraform leaves a variable out if it has one of these values. */
const OMITTED: Variables = {
  LOG_LEVEL: 'info',
  STRICT_ATTRIBUTES: 'off',
  CHECK_WINDOWS: 'on',
  OUTBOX: 'off',
};
const UNIT_SECONDS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3_600, d: 86_400 };

/** Converts a duration that the schema accepts, such as `2m`. */
export const toSeconds = (duration: string): number =>
  Number(duration.slice(0, -1)) * (UNIT_SECONDS[duration.slice(-1)] ?? Number.NaN);

/** A process needs 160 MiB without any message, and 5 bytes for each byte in flight. */
export const maxBytesInFlight = (memoryBytes: number): string =>
  String(Math.floor((memoryBytes - 160 * 2 ** 20) / 5));

/** The platform's timeout and the ack deadline follow the handler's timeout, so that they cannot conflict. */
export function timeoutsOf(
  env: Variables,
): Readonly<{ handler: number; platform: number; ackDeadline: number }> {
  const handler = toSeconds(env['HANDLER_TIMEOUT'] ?? '60s');
  return { handler, platform: handler + 10, ackDeadline: handler + 30 };
}

/** Returns the variables that set times and policies. */
export function policyVariables({ kind, env }: FunctionConfig): Variables {
  const { handler, platform } = timeoutsOf(env);
  const given = Object.entries(env)
    .filter(([name, value]) => OMITTED[name] !== value)
    .map(([name, value]) => [name, IN_SECONDS.includes(name) ? `${toSeconds(value)}s` : value] as const);
  return {
    HANDLER_TIMEOUT: `${handler}s`,
    FUNCTION_TIMEOUT: `${platform}s`,
    MAX_BYTES_IN_FLIGHT: maxBytesInFlight(512 * 2 ** 20),
    ...(CLAIMING.includes(kind) && { DEDUP_LEASE: '30s', DEDUP_RETENTION: '691200s' }),
    ...(ORDERING.includes(kind) && { ORDER_LEASE: '60s' }),
    ...(DELAYING.includes(kind) && { DELAY_LEDGER: 'keys', DELAY_PAYLOADS: 'on' }),
    ...(kind === 'saga' && { OUTBOX: 'on' }),
    ...Object.fromEntries(given),
  };
}
