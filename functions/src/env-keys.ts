/** Reads a variable with the choices or the default that the config model gives it. */
import type { Duration } from 'pubsub-guarantees/internal';
import { ENV_KEYS } from 'pubsub-guarantees/internal/config';
import { choice, duration, type Environment } from 'pubsub-guarantees/internal/environment';

type Keys = typeof ENV_KEYS;
type NameOf<Shape> = { [Name in keyof Keys]: Keys[Name] extends Shape ? Name : never }[keyof Keys];

export const envChoice = <Name extends NameOf<{ format: { enum: unknown } }>>(
  environment: Environment,
  name: Name,
): Keys[Name]['format']['enum'][number] => choice(environment, name, ENV_KEYS[name].format.enum);

export const envDuration = (
  environment: Environment,
  name: NameOf<{ default: Duration }>,
  minimum: Duration = '1s',
): Duration => duration(environment, name, ENV_KEYS[name].default, { least: minimum });
