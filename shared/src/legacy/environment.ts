/** Deprecated exports of `pubsub-guarantees/environment`. */
import { invalidOption } from '../core/errors.ts';
import { type Environment, optional } from '../environment/index.ts';

/** @deprecated Use `emulators`. */
export function hostAndPort(environment: Environment, variable: string): string | undefined {
  const value = optional(environment, variable);
  if (value === undefined) return undefined;
  const port = Number(/^[^:/\s]+:(\d{1,5})$/.exec(value)?.[1] ?? 0);
  if (port >= 1 && port <= 65_535) return value;
  // Programs written for earlier releases may match on this wording.
  const option = { path: variable, value: JSON.stringify(value), accepted: 'host:port' };
  throw invalidOption(`${variable} is ${option.value}; accepted: ${option.accepted}`, option);
}
