/** The contents of pubsub-guarantees.yaml, with defaults applied. */
import {
  type ConfigFile,
  DATABASE_KEYS,
  defaultsOf,
  type FileService,
  type FileSubscriber,
  type FunctionOptions,
  type FunctionRoute,
  REPUBLISHER_KEYS,
  SERVICE_KEYS,
  type Stores,
} from '../../../shared/src/config/index.ts';

export const CONFIG_FILE = 'pubsub-guarantees.yaml';

export type Variables = Readonly<Record<string, string>>;

export type FunctionConfig = FunctionRoute & FunctionOptions & Readonly<{ env: Variables }>;
export type SubscriberConfig = FileSubscriber & Required<Pick<FileSubscriber, 'once' | 'inOrder'>>;

export type ServiceConfig = Required<
  Omit<FileService, 'command' | 'url' | 'dev' | 'mount' | 'image' | 'env'>
> &
  Pick<FileService, 'command' | 'url' | 'dev' | 'mount' | 'image'> &
  Readonly<{ env: Readonly<Record<string, string | Readonly<{ secret: string }>>> }>;

/** One parsed config file. `path` is spelled as the user wrote it, for error messages. */
export type Layer = Readonly<{
  path: string;
  source: string;
  value: unknown;
  lineOf: (keys: ConfigPath) => number;
}>;
export type Layers = readonly [own: Layer] | readonly [own: Layer, base: Layer];

export type Config = Readonly<{
  /** The absolute path of the file. */
  path: string;
  /** Returns `FILE:LINE` of a key such as `['functions', 'orders-once']`, for error messages. */
  locate(keys: ConfigPath): string;
  /** Present if the file has `extends`. */
  layers?: readonly [own: Layer, base: Layer];
  /** The file merged with its base, without defaults. */
  declared: ConfigFile;
  project: string | undefined;
  region: string | undefined;
  deployment?: string;
  topics: Readonly<
    Record<string, NonNullable<ConfigFile['topics']>[string] & Readonly<{ existing: boolean }>>
  >;
  functions: Readonly<Record<string, FunctionConfig>>;
  subscriptions: NonNullable<ConfigFile['subscriptions']>;
  subscribers: Readonly<Record<string, SubscriberConfig>>;
  services: Readonly<Record<string, ServiceConfig>>;
  build?: Readonly<{ command?: string; env: Variables }>;
  database: Readonly<{ name: string; existing: boolean; prefix: string; backups: boolean }>;
  stores: Stores;
  republisher: ConfigFile['republisher'] & Readonly<{ service: string; createApp: boolean }>;
  serviceAccount: string | undefined;
  ingress?: NonNullable<ConfigFile['ingress']>;
  alerts: false | Readonly<{ email?: string; channels: readonly string[]; queueDepth?: number }>;
  desk: NonNullable<ConfigFile['desk']>;
}>;

export type ConfigPath = readonly (string | number)[];

/** An error in the config file. `keys` is the path of the invalid setting. */
export type ConfigProblem = Readonly<{ keys: ConfigPath; text: string }>;

export function withDefaults(file: ConfigFile): Omit<Config, 'path' | 'locate'> {
  const database = defaultsOf(DATABASE_KEYS) as Config['database'];
  return {
    declared: file,
    project: file.project,
    region: file.region,
    ...(file.deployment !== undefined && { deployment: file.deployment }),
    topics: mapValues(file.topics, (topic) => ({ existing: topic.project !== undefined, ...topic })),
    functions: mapValues(file.functions, (each) => {
      // A topic's `outbox` is the default of OUTBOX for its functions. A saga always sweeps, and rejects the variable.
      const isRelay = file.topics?.[each.from]?.outbox && each.kind !== 'saga';
      return { ...each, env: { ...(isRelay && { OUTBOX: 'on' }), ...mapValues(each.env, String) } };
    }),
    subscriptions: file.subscriptions ?? {},
    // Only these two subscriber options get defaults here. Another default would change the PUBSUB_GUARANTEES
    // environment variable in every existing deployment.
    subscribers: mapValues(file.subscribers, (each) => ({
      once: false,
      inOrder: false,
      ...each,
    })),
    services: mapValues(file.services, (each) => ({
      ...(defaultsOf(SERVICE_KEYS) as ServiceConfig),
      subscribers: [],
      ...each,
      env: mapValues(each.env, (value) => (typeof value === 'object' ? value : String(value))),
    })),
    ...(file.build && { build: { ...file.build, env: mapValues(file.build.env, String) } }),
    database: {
      ...database,
      name: qualifyName(database.name, file),
      backups: file.database?.existing !== true,
      ...file.database,
    },
    stores: file.stores ?? {},
    republisher: republisherWithDefaults(file),
    serviceAccount: file.serviceAccount,
    ...(file.ingress !== undefined && { ingress: file.ingress }),
    alerts: file.alerts === false ? false : { channels: [], ...file.alerts },
    desk: file.desk ?? true,
  };
}

/** Returns whether the file gives the alerts an address or a channel. */
export const hasAlertRecipient = ({ alerts }: Config): boolean =>
  alerts !== false && (alerts.email !== undefined || alerts.channels.length > 0);

/** Returns the topics that have `outbox`. */
export const outboxTopicsOf = ({ topics }: Config): string[] =>
  Object.keys(topics).filter((name) => topics[name]?.outbox);

/** Returns a deployment's own variant of a name that is unique in a project, such as `delay-billing`. */
export const qualifyName = (name: string, { deployment }: Pick<Config, 'deployment'>): string =>
  deployment === undefined ? name : `${name}-${deployment}`;

function republisherWithDefaults(file: ConfigFile): Config['republisher'] {
  const defaults = defaultsOf(REPUBLISHER_KEYS) as Config['republisher'];
  const republisher = { ...defaults, ...file.republisher };
  // Several repositories may name the service `republisher`, so that value counts as the default.
  return republisher.service === defaults.service && !isRepublisherOnCloudRun({ republisher })
    ? { ...republisher, service: qualifyName(defaults.service, file) }
    : republisher;
}

export const isRepublisherOnCloudRun = ({ republisher }: Pick<Config, 'republisher'>): boolean =>
  republisher.platform === 'cloud-run' || republisher.image !== undefined;

/** Returns the topics that a function publishes to. */
export const targetsOf = (route: FunctionRoute): readonly string[] =>
  route.kind === 'saga' ? route.steps : [route.to];

/** Returns the functions that publish to a topic, by name. */
export const publishersTo = (
  { functions }: Config,
  topic: string,
): Readonly<Record<string, FunctionConfig>> =>
  Object.fromEntries(Object.entries(functions).filter(([, each]) => targetsOf(each).includes(topic)));

type AccountList = Readonly<{ keys: readonly string[]; emails: readonly string[] }>;

/** Returns each `publishers` and `readers` list, with its path. */
export const accountLists = ({ topics, subscriptions }: Config): AccountList[] => [
  ...Object.entries(topics).map(([name, { publishers = [] }]) => ({
    keys: ['topics', name, 'publishers'],
    emails: publishers,
  })),
  ...Object.entries(subscriptions).map(([name, { readers = [] }]) => ({
    keys: ['subscriptions', name, 'readers'],
    emails: readers,
  })),
];

export const mapValues = <T, U>(
  record: Readonly<Record<string, T>> | undefined,
  map: (value: T) => U,
): Record<string, U> =>
  Object.fromEntries(Object.entries(record ?? {}).map(([key, value]) => [key, map(value)]));
