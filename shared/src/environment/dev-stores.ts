/** Detects a program that runs on the emulators of `dev`, but with another database than the one that `dev` provides. */
import { DEV_STORES_VARIABLE, serverOf } from '../config/index.ts';
import { badSecret, type Environment, optional } from './index.ts';

/**
 * `node --env-file=dev.env` does not override the shell's variables, and a later `.env` file overrides dev.env. With a
 * deployed database, the relay would publish real rows to the emulator and mark them as sent. Only the server is
 * compared, so a test may use another database on it. Throws ConfigError.
 */
export function assertDevStores(environment: Environment): void {
  for (const [variable, server] of new URLSearchParams(optional(environment, DEV_STORES_VARIABLE))) {
    const value = optional(environment, variable);
    if (value === undefined || serverOf(value) === server) continue;
    throw badSecret(
      variable,
      'not the server that `dev` provides',
      'the value in dev.env. Remove the variable from your shell and your own env file, or run `pubsub-guarantees dev -- COMMAND`. To use another server, pass --postgres-url or --redis-url to `dev`',
    );
  }
}
