/** Deprecated exports of `pubsub-guarantees/environment`. */
import { bad, type Environment, optional } from '../environment/index.ts';

/** @deprecated Use `emulators`. */
export function hostAndPort(environment: Environment, variable: string): string | undefined {
  const value = optional(environment, variable);
  if (value === undefined) return undefined;
  const port = Number(/^[^:/\s]+:(\d{1,5})$/.exec(value)?.[1] ?? 0);
  if (port < 1 || port > 65_535) throw bad(variable, value, 'host:port');
  return value;
}
