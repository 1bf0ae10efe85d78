/** Parses the command line. Each error names the option, or the location in a file. */
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { STACK_HELP, TOOLKIT_HELP } from './help.ts';
import { resolveUserPath, readFaults, readIndexes, readSeed, readState } from './input-files.ts';
import { withOptionError, optionalField, OptionError } from './option.ts';
import {
  DEFAULT_PORT_BASE,
  LISTENERS,
  type PortOptions,
  resolvePorts,
  validateProjectId,
  SERVICES,
  type Service,
} from '../../services.ts';
import { assertCaller, parseHost, type StackOptions } from '../stack-options.ts';
import { TOOLKIT_PORT_COUNT, type ToolkitOptions } from '../toolkit/toolkit.ts';

export type CommandLine = Readonly<{
  /** Selects whether to start only the servers or the whole toolkit. */
  start:
    | Readonly<{ kind: 'stack'; options: StackOptions }>
    | Readonly<{ kind: 'toolkit'; options: ToolkitOptions }>;
  /** If set, the command prints this text instead of starting anything. */
  text?: 'help' | 'version' | 'environment';
  help: string;
  json: boolean;
  /** Prints log lines unformatted, as the programs write them. */
  jsonLog: boolean;
  quiet: boolean;
  load?: string;
  faults?: string;
  save?: string;
  writeEnv?: string;
  /** The user's command to run alongside the stack. Empty if there is none. */
  command: readonly string[];
}>;

type Environment = Readonly<Record<string, string | undefined>>;

/** Parses the arguments and reads the files that they name. Throws an OptionError for invalid input. */
export function readCommandLine(args: readonly string[], environment: Environment): CommandLine {
  const separatorIndex = args.indexOf('--');
  const values = parseOptions(separatorIndex < 0 ? args : args.slice(0, separatorIndex));
  const command = separatorIndex < 0 ? [] : args.slice(separatorIndex + 1);
  if (separatorIndex >= 0 && command.length === 0) throw new OptionError('A command must follow "--".');
  if (separatorIndex >= 0 && values['print-env'])
    throw new OptionError('--print-env cannot be combined with a command.');
  const commonSettings = {
    help: values.toolkit ? TOOLKIT_HELP : STACK_HELP,
    json: values.json,
    jsonLog: values['json-log'],
    quiet: values.quiet,
    command,
    ...optionalField('load', values.load),
    ...optionalField('faults', values.faults),
    ...optionalField('save', values.save),
    ...optionalField('writeEnv', values['write-env']),
  };
  if (values.help || values.version) {
    const text = values.help ? 'help' : 'version';
    return { ...commonSettings, text, start: { kind: 'stack', options: {} } };
  }
  return {
    ...commonSettings,
    ...(values['print-env'] && { text: 'environment' as const }),
    start: values.toolkit
      ? { kind: 'toolkit', options: toolkitOptions(values, environment) }
      : { kind: 'stack', options: stackOptions(values, environment) },
  };
}

type Values = ReturnType<typeof parseOptions>;

function parseOptions(args: readonly string[]) {
  const text = { type: 'string' } as const;
  const flag = { type: 'boolean', default: false } as const;
  try {
    const { values } = parseArgs({
      args: [...args],
      options: {
        toolkit: flag,
        services: text,
        project: text,
        host: text,
        'port-base': text,
        'pubsub-port': text,
        'firestore-port': text,
        'tasks-port': text,
        'control-port': text,
        seed: text,
        load: text,
        save: text,
        faults: text,
        indexes: text,
        'index-file': text,
        official: flag,
        external: flag,
        store: text,
        'redis-url': text,
        'postgres-url': text,
        caller: text,
        sagas: text,
        'outbox-trigger': flag,
        jobs: flag,
        isolate: flag,
        'remote-targets': flag,
        'push-backoff': flag,
        'write-env': text,
        'print-env': flag,
        json: flag,
        'json-log': flag,
        quiet: flag,
        help: { ...flag, short: 'h' },
        version: flag,
      },
    });
    const emptyOption = Object.entries(values).find(([, value]) => value === '');
    if (emptyOption !== undefined) throw new Error(`--${emptyOption[0]} is empty`);
    return values;
  } catch (error) {
    const [line = ''] = (error instanceof Error ? error.message : String(error)).split(/\.(?:\s|$)|\n/);
    throw new OptionError(
      `${line.replace(/\.$/, '')}. Use --help (or npm start -- --help) to list the options.`,
    );
  }
}

function stackOptions(values: Values, environment: Environment): StackOptions {
  rejectOptions(values, ['store', 'redis-url', 'postgres-url', 'sagas'], 'works only with npm start');
  const flag = (['outbox-trigger', 'jobs', 'isolate'] as const).find((name) => values[name]);
  if (flag !== undefined) throw new OptionError(`--${flag} works only with npm start.`);
  if (values.seed !== undefined) rejectOptions(values, ['load'], 'cannot be combined with --seed');
  const { services: serviceList, project } = values;
  const services = serviceList === undefined ? undefined : parseServices(serviceList);
  return {
    ...sharedOptions(values, environment, LISTENERS.length),
    ...optionalField('caller', validateCaller(values.caller)),
    ...optionalField('services', services),
    ...optionalField(
      'project',
      project === undefined ? undefined : withOptionError(() => validateProjectId(project, '--project')),
    ),
    ...optionalField('seed', values.seed === undefined ? undefined : readSeed(values.seed)),
  };
}

function toolkitOptions(values: Values, environment: Environment): ToolkitOptions {
  rejectOptions(
    values,
    ['services', 'project', 'seed', 'caller'],
    'does not work with npm start, which has its own topology',
  );
  const { store = 'firestore', 'redis-url': redisUrl, 'postgres-url': postgresUrl } = values;
  if (store !== 'firestore' && store !== 'redis' && store !== 'postgres') {
    throw new OptionError(
      `--store is ${JSON.stringify(store)}. Expected: one of firestore, redis, postgres.`,
    );
  }
  if (store !== 'firestore')
    rejectOptions(values, ['load', 'save'], `cannot be combined with --store ${store}`);
  if (store !== 'redis') rejectOptions(values, ['redis-url'], 'requires --store redis');
  if (store !== 'postgres') rejectOptions(values, ['postgres-url'], 'requires --store postgres');
  if (values.jobs) rejectOptions(values, ['load', 'save'], 'cannot be combined with --jobs');
  return {
    ...sharedOptions(values, environment, TOOLKIT_PORT_COUNT),
    store,
    outboxTrigger: values['outbox-trigger'],
    outcomes: true,
    keepDeadLetters: true,
    jobs: values.jobs,
    isolate: values.isolate,
    ...optionalField('redisUrl', redisUrl),
    ...optionalField('postgresUrl', postgresUrl),
    ...optionalField(
      'sagas',
      values.sagas === undefined ? undefined : requireSagasFile(resolveUserPath(values.sagas)),
    ),
  };
}

/**
 * Checks that the `--sagas` file exists. Otherwise the `saga` function would crash while loading it, with a less
 * helpful error.
 */
function requireSagasFile(path: string): string {
  if (existsSync(path)) return path;
  throw new OptionError(
    `--sagas is ${JSON.stringify(path)}, which does not exist. Expected: the path of a file.`,
  );
}

function sharedOptions(values: Values, environment: Environment, portCount: number) {
  const { official, external, indexes } = values;
  if (official && external) throw new OptionError('--external cannot be combined with --official.');
  if (official || external) {
    rejectOptions(
      values,
      ['load', 'save', 'caller'],
      `cannot be combined with ${official ? '--official' : '--external'}`,
    );
  }
  if (values['outbox-trigger'] && (official || external)) {
    throw new OptionError(
      `--outbox-trigger cannot be combined with ${official ? '--official' : '--external'}.`,
    );
  }
  const indexMode = INDEX_MODES.find((candidate) => candidate === indexes);
  if (indexes !== undefined && indexMode === undefined) {
    throw new OptionError(`--indexes is ${JSON.stringify(indexes)}. Expected: ${INDEX_MODES.join(', ')}.`);
  }
  const definitions = values['index-file'] === undefined ? undefined : readIndexes(values['index-file']);
  const portBase = parsePort('port-base', values['port-base'], 65_536 - portCount) ?? DEFAULT_PORT_BASE;
  const ports: PortOptions = Object.fromEntries(
    LISTENERS.flatMap((name) => {
      const port = parsePort(`${name}-port`, values[`${name}-port`], 65_535);
      return port === undefined ? [] : [[name, port] as const];
    }),
  );
  withOptionError(() => resolvePorts(ports, portBase));
  const { host } = values;
  return {
    ...(host !== undefined && { host: withOptionError(() => parseHost(host, official)) }),
    portBase,
    ports,
    official,
    remoteTargets: values['remote-targets'],
    pushBackoff: values['push-backoff'],
    ...(external && { external: readExternalHosts(environment) }),
    indexes: { ...optionalField('mode', indexMode), ...optionalField('definitions', definitions) },
    ...optionalField('state', values.load === undefined ? undefined : readState(values.load)),
    ...optionalField('faults', values.faults === undefined ? undefined : readFaults(values.faults)),
  };
}

function validateCaller(caller: string | undefined): string | undefined {
  if (caller !== undefined) withOptionError(() => assertCaller(caller));
  return caller;
}

const INDEX_MODES = ['warn', 'enforce', 'off'] as const;

function readExternalHosts(environment: Environment): NonNullable<StackOptions['external']> {
  const { PUBSUB_EMULATOR_HOST: pubsub, FIRESTORE_EMULATOR_HOST: firestore } = environment;
  if (!pubsub && !firestore) {
    throw new OptionError(
      '--external needs PUBSUB_EMULATOR_HOST or FIRESTORE_EMULATOR_HOST, but neither is set.',
    );
  }
  return { ...(pubsub && { pubsub }), ...(firestore && { firestore }) };
}

function parseServices(serviceList: string): readonly Service[] {
  return serviceList.split(',').map((name) => {
    const service = SERVICES.find((candidate) => candidate === name);
    if (service !== undefined) return service;
    throw new OptionError(
      `--services is ${JSON.stringify(serviceList)}. Expected: ${SERVICES.join(',')} or some of them.`,
    );
  });
}

function parsePort(name: string, text: string | undefined, maxPort: number): number | undefined {
  if (text === undefined) return undefined;
  const port = Number(text);
  if (/^\d{1,5}$/.test(text) && (port === 0 || port >= 1_024) && port <= maxPort) return port;
  throw new OptionError(
    `--${name} is ${JSON.stringify(text)}. Expected: an integer from 1024 to ${maxPort}, or 0.`,
  );
}

function rejectOptions(values: Values, names: readonly (keyof Values)[], reason: string): void {
  const usedOption = names.find((name) => values[name] !== undefined);
  if (usedOption !== undefined) throw new OptionError(`--${usedOption} ${reason}.`);
}
