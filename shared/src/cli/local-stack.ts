/** Reads what a `desk` command needs from the control address of a local stack. */
import { type Clock, systemClock } from '../core/clock.ts';
import { type Environment, optional } from '../environment/index.ts';
import { CommandLineError } from './usage.ts';

const HOST_VARIABLES = [
  ['FIRESTORE_EMULATOR_HOST', 'firestore'],
  ['PUBSUB_EMULATOR_HOST', 'pubsub'],
] as const;

type StackState = Readonly<{ addresses: Readonly<{ firestore?: string; pubsub?: string }> }>;

const read = async <Body>(url: string): Promise<Body> =>
  (await (await fetch(url, { signal: AbortSignal.timeout(30_000) })).json()) as Body;

/**
 * Adds the stack's emulators that the shell does not name. A client without its variable would call Google Cloud, where
 * the deployment can have the stack's project and database names.
 */
export async function withStackEmulators(controlUrl: string, environment: Environment): Promise<Environment> {
  const missing = HOST_VARIABLES.filter(([name]) => optional(environment, name) === undefined);
  if (missing.length === 0) return environment;
  const { addresses } = await read<StackState>(`${controlUrl}/state`);
  const hosts = missing.map(([name, service]) => {
    const host = addresses[service];
    if (host === undefined)
      throw new CommandLineError(
        `The local stack at ${controlUrl} does not run ${service}. Set ${name} to the emulator that it uses.`,
      );
    return [name, host] as const;
  });
  return { ...environment, ...Object.fromEntries(hosts) };
}

/** The clock of a local stack may have been moved, and drafts and records expire by it. */
export async function readStackClock(controlUrl: string): Promise<Clock> {
  const { nowMs } = await read<Readonly<{ nowMs: number }>>(`${controlUrl}/clock`);
  const clockOffsetMs = nowMs - Date.now();
  return { ...systemClock(), now: () => Date.now() + clockOffsetMs };
}
