/**
 * Builds the command line and environment of each child process. A child gets the same environment variables as a
 * deployed instance, but with local addresses.
 */
import { functionsFrameworkPath, programPath } from '../../../../deploy/src/assets.ts';
import type { DerivedFunction, Topology } from '../../../../deploy/src/config/index.ts';
import { type Child, createChild } from '../child.ts';
import { shouldShowLine } from '../log-line.ts';
import { type LocalTopology, type ProgramUrls, urlOfFunction } from './topology.ts';

type EnvironmentVariables = Record<string, string>;
type Republisher = NonNullable<Topology['republisher']>;

export type ChildSettings = Readonly<{
  topology: LocalTopology;
  urls: ProgramUrls;
  /** The addresses of the servers and the control API. */
  addresses: Readonly<Record<'pubsub' | 'firestore' | 'tasks' | 'control', string>>;
  log: (line: string) => void;
  /** Whether duplicates, stale messages and held messages are logged. */
  outcomes: boolean;
}>;

const HOST_LOG_PREFIX = /^\[functions\] (?=\[[a-z0-9-]+\] )/;

const portOf = (url: string): number => Number(new URL(url).port);

/** Creates a child process that runs one function on the Functions Framework, as a deployed instance does. */
export function functionChild(derivedFunction: DerivedFunction, settings: ChildSettings): Child {
  const port = portOf(urlOfFunction(derivedFunction.name, settings.urls.functions));
  return createChild({
    name: derivedFunction.name,
    port,
    log: filteredLog(settings),
    args: [
      functionsFrameworkPath(),
      `--target=${derivedFunction.kind}`,
      `--source=${programPath('singleFunction')}`,
      `--port=${port}`,
      '--signature-type=http',
    ],
    env: { ...functionVariables(derivedFunction, settings), ...processVariables(settings) },
  });
}

/**
 * Creates one child process that runs all functions (functions/src/host.ts). The topology must have at least one
 * function.
 */
export function createFunctionHostChild(settings: ChildSettings): Child {
  const { functions } = settings.topology;
  const ports = functions.map(({ name }) => portOf(urlOfFunction(name, settings.urls.functions)));
  const environments = functions.map((each) => [
    each.name,
    { ...functionVariables(each, settings), ...processVariables(settings) },
  ]);
  const log = filteredLog(settings);
  return createChild({
    name: 'functions',
    port: ports.at(-1) ?? 0,
    log: (line) => log(line.replace(HOST_LOG_PREFIX, '')),
    args: [
      programPath('functionHost'),
      ...functions.flatMap(({ name }, index) => [`--target=${name}`, `--port=${ports[index]}`]),
    ],
    env: {
      ...processVariables(settings),
      ...emulatorVariables(settings),
      ENVIRONMENTS: JSON.stringify(Object.fromEntries(environments)),
    },
  });
}

export function republisherChild(republisher: Republisher, settings: ChildSettings): Child {
  return createChild({
    name: 'republisher',
    port: portOf(settings.urls.republisher),
    log: settings.log,
    args: [programPath('republisher')],
    env: republisherVariables(republisher, settings),
  });
}

/**
 * The functions log message outcomes at debug level, so showing outcomes needs that level. `filteredLog` drops the
 * other debug lines.
 */
const processVariables = ({ outcomes }: ChildSettings): EnvironmentVariables => ({
  NODE_ENV: 'production',
  ...(outcomes && { LOG_LEVEL: 'debug' }),
});

function filteredLog({ topology, log }: ChildSettings): ChildSettings['log'] {
  const debugFunctions = topology.functions.filter(({ variables }) => variables['LOG_LEVEL'] === 'debug');
  return (line) => {
    if (shouldShowLine(line) || debugFunctions.some(({ name }) => line.startsWith(`[${name}] `))) log(line);
  };
}

export function functionVariables(
  derivedFunction: DerivedFunction,
  settings: ChildSettings,
): EnvironmentVariables {
  const { name, kind, module, variables } = derivedFunction;
  return {
    ...variables,
    FUNCTION_TARGET: kind,
    ...(module !== undefined && { SAGA_MODULE: module }),
    ...('WAKE_QUEUE' in variables && {
      WAKE_URL: urlOfFunction(name, settings.urls.functions),
      WAKE_SERVICE_ACCOUNT: `${name}@${settings.topology.project}.iam.gserviceaccount.com`,
    }),
    ...emulatorVariables(settings),
  };
}

export const republisherVariables = (
  republisher: Republisher,
  settings: ChildSettings,
): EnvironmentVariables => ({
  ...republisher.variables,
  PORT: String(portOf(settings.urls.republisher)),
  // Set the variables that App Engine sets, so that the republisher trusts App Engine's request headers. Leave
  // GAE_INSTANCE and K_SERVICE unset, because a process with either variable counts as deployed and rejects emulator
  // addresses.
  GAE_ENV: 'standard',
  GAE_SERVICE: republisher.service,
  GAE_APPLICATION: settings.topology.project,
  ...emulatorVariables(settings),
});

const emulatorVariables = ({ topology, addresses }: ChildSettings): EnvironmentVariables => ({
  GOOGLE_CLOUD_PROJECT: topology.project,
  PUBSUB_EMULATOR_HOST: addresses.pubsub,
  FIRESTORE_EMULATOR_HOST: addresses.firestore,
  CLOUD_TASKS_EMULATOR_HOST: addresses.tasks,
  LOCAL_STACK_CONTROL: addresses.control,
  // Stop Google's clients from searching for a metadata server, which a laptop does not have.
  METADATA_SERVER_DETECTION: 'none',
});
