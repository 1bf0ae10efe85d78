/** The contents of pubsub-guarantees.yaml, with defaults applied. */

export const CONFIG_FILE = 'pubsub-guarantees.yaml';

export type FunctionKind = 'dedup' | 'delay' | 'fifo' | 'pipeline' | 'saga';
export type Variables = Readonly<Record<string, string>>;

/** A list is a composite key. */
type Key = string | readonly string[];

export type Policies = Readonly<{
  select?: Readonly<
    Partial<Record<'dedupId' | 'scheduleKey' | 'sequenceKey', Key>> &
      Partial<Record<'delay' | 'deliverAt' | 'sequence', string>> & { onMissing?: 'deadLetter' | 'continue' }
  >;
  expire?: Readonly<{ after: string; onExpired?: 'deadLetter' | 'ack' }>;
  debounce?: Readonly<{ key: Key; wait: string; maxWait: string }>;
  latest?: Readonly<{ key: Key; version: string; retention?: string }>;
}>;

type Route =
  | Readonly<{ kind: Exclude<FunctionKind, 'saga'>; from: string; to: string }>
  /** `module` is relative to the config file. */
  | Readonly<{ kind: 'saga'; from: string; steps: readonly string[]; module: string }>;

/** Without `maxInstances`, each deployment route applies its default of 20. */
type Scaling = Readonly<{ maxInstances?: number }>;

export type FunctionConfig = Route & Policies & Scaling & Readonly<{ env: Variables }>;
export type SubscriberConfig = Policies &
  Readonly<{ topic: string; once: boolean; inOrder: boolean; later: boolean }>;

export type Config = Readonly<{
  /** The absolute path of the file. */
  path: string;
  /** Returns `FILE:LINE` of a key such as `['functions', 'orders-once']`, for error messages. */
  locate(keys: Keys): string;
  project: string | undefined;
  region: string | undefined;
  topics: Readonly<Record<string, Readonly<{ existing: boolean }>>>;
  functions: Readonly<Record<string, FunctionConfig>>;
  subscribers: Readonly<Record<string, SubscriberConfig>>;
  database: Readonly<{ name: string; existing: boolean; prefix: string }>;
  republisher: Readonly<{ service: string; createApp: boolean; image?: string }>;
  serviceAccount: string | undefined;
  alerts: false | Readonly<{ channels: readonly string[] }>;
  desk: boolean;
}>;

export type Keys = readonly (string | number)[];

/** A mistake in the file, at the key that has it. */
export type Problem = Readonly<{ keys: Keys; text: string }>;

/** The file as the schema accepts it. */
export type ConfigFile = Readonly<{
  project?: string;
  region?: string;
  topics?: Readonly<Record<string, Readonly<{ existing?: boolean }>>>;
  functions?: Readonly<
    Record<string, Route & Policies & Scaling & Readonly<{ env?: Readonly<Record<string, string | number>> }>>
  >;
  subscribers?: Readonly<Record<string, Pick<SubscriberConfig, 'topic'> & Partial<SubscriberConfig>>>;
  database?: Partial<Config['database']>;
  republisher?: Partial<Config['republisher']>;
  serviceAccount?: string;
  alerts?: false | Readonly<{ channels?: readonly string[] }>;
  desk?: boolean;
}>;

export function withDefaults(file: ConfigFile): Omit<Config, 'path' | 'locate'> {
  const service = file.republisher?.createApp === true ? 'default' : 'republisher';
  return {
    project: file.project,
    region: file.region,
    topics: mapValues(file.topics, (topic) => ({ existing: false, ...topic })),
    functions: mapValues(file.functions, (each) => ({ ...each, env: mapValues(each.env, String) })),
    subscribers: mapValues(file.subscribers, (each) => ({
      once: false,
      inOrder: false,
      later: false,
      ...each,
    })),
    database: { name: 'pubsub-guarantees', existing: false, prefix: 'pubsub-guarantees', ...file.database },
    republisher: { service, createApp: false, ...file.republisher },
    serviceAccount: file.serviceAccount,
    alerts: file.alerts === false ? false : { channels: [], ...file.alerts },
    desk: file.desk ?? false,
  };
}

/** Returns the topics that a function publishes to. */
export const targetsOf = (route: Route): readonly string[] =>
  route.kind === 'saga' ? route.steps : [route.to];

const mapValues = <T, U>(
  record: Readonly<Record<string, T>> | undefined,
  map: (value: T) => U,
): Record<string, U> =>
  Object.fromEntries(Object.entries(record ?? {}).map(([key, value]) => [key, map(value)]));
