/** Computes a stack's addresses without starting it. */
import type { CommandLine } from './command-line.ts';
import type { EnvironmentSource } from '../environment.ts';
import { OptionError } from './option.ts';
import { DEFAULT_PROJECT, resolvePorts, SERVICES } from '../../services.ts';

/** Throws an OptionError if an address cannot be known before startup. */
export function plannedAddresses({ start }: CommandLine): EnvironmentSource {
  const { portBase, ports: portOverrides, external = {} } = start.options;
  const stackOptions = start.kind === 'stack' ? start.options : {};
  const ports = resolvePorts(portOverrides, portBase);
  const selectedServices: readonly string[] = stackOptions.services ?? SERVICES;
  const toolkitOptions = start.kind === 'toolkit' ? start.options : {};
  const needsPostgres = toolkitOptions.store === 'postgres' && toolkitOptions.postgresUrl === undefined;
  const postgresOption =
    toolkitOptions.jobs === true ? '--jobs' : needsPostgres ? '--store postgres' : undefined;
  if (postgresOption !== undefined)
    throw new OptionError(
      `--print-env cannot be combined with ${postgresOption}, because Postgres gets a random port.`,
    );
  const addressOf = (name: keyof typeof ports): string => {
    if (ports[name] !== 0) return `127.0.0.1:${ports[name]}`;
    throw new OptionError(`--print-env needs fixed ports, but the ${name} port is 0.`);
  };
  const addressIfSelected = (name: (typeof SERVICES)[number]): string | undefined =>
    selectedServices.includes(name) ? addressOf(name) : undefined;
  return {
    pubsub: external.pubsub ?? addressIfSelected('pubsub'),
    firestore: external.firestore ?? addressIfSelected('firestore'),
    tasks: addressIfSelected('tasks'),
    control: `http://${addressOf('control')}`,
    project: stackOptions.project ?? stackOptions.seed?.project ?? DEFAULT_PROJECT,
  };
}
