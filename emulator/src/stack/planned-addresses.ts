/** Computes a stack's addresses without starting it. */
import type { CommandLine } from './command-line.ts';
import type { EnvironmentSource } from './environment.ts';
import { OptionError } from './option.ts';
import { DEFAULT_PROJECT, portsOf, SERVICES } from './services.ts';

/** Throws an OptionError if an address cannot be known before startup. */
export function plannedAddresses({ start }: CommandLine): EnvironmentSource {
  const { portBase, ports: given, external = {} } = start.options;
  const stack = start.kind === 'stack' ? start.options : {};
  const ports = portsOf(given, portBase);
  const selectedServices: readonly string[] = stack.services ?? SERVICES;
  const options = start.kind === 'toolkit' ? start.options : {};
  const needsPostgres = options.store === 'postgres' && options.postgresUrl === undefined;
  const postgresOption = options.jobs === true ? '--jobs' : needsPostgres ? '--store postgres' : undefined;
  if (postgresOption !== undefined)
    throw new OptionError(
      `--print-env cannot be combined with ${postgresOption}, because Postgres gets a random port.`,
    );
  const addressOf = (name: keyof typeof ports): string => {
    if (ports[name] !== 0) return `127.0.0.1:${ports[name]}`;
    throw new OptionError(`--print-env needs fixed ports, but the ${name} port is 0.`);
  };
  const serviceOf = (name: (typeof SERVICES)[number]): string | undefined =>
    selectedServices.includes(name) ? addressOf(name) : undefined;
  return {
    pubsub: external.pubsub ?? serviceOf('pubsub'),
    firestore: external.firestore ?? serviceOf('firestore'),
    tasks: serviceOf('tasks'),
    control: `http://${addressOf('control')}`,
    project: stack.project ?? stack.seed?.project ?? DEFAULT_PROJECT,
  };
}
