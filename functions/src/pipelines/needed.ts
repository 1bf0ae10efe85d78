/** A port or setting that the configuration of the function makes sure of; without it the function does not start. */
import { ConfigError } from 'pubsub-guarantees/internal';

/** Throws ConfigError where it is undefined. */
export function needed<Value>(value: Value | undefined, what: string): Value {
  if (value === undefined) throw new ConfigError('NOT_CONNECTED', `this function needs a ${what}`);
  return value;
}
