/**
 * The port to Google's admin APIs and to Cloud Monitoring. Resources keep the form of the REST APIs, as far as the desk
 * reads them: a field at its default value is absent, and a duration is a text such as `600s`.
 */

type Subscription = Readonly<{
  topic: string;
  detached?: boolean;
  filter?: string;
  ackDeadlineSeconds?: number;
  enableMessageOrdering?: boolean;
  messageRetentionDuration?: string;
  topicMessageRetentionDuration?: string;
  expirationPolicy?: { ttl?: string };
  retryPolicy?: { minimumBackoff?: string; maximumBackoff?: string };
  deadLetterPolicy?: { deadLetterTopic?: string; maxDeliveryAttempts?: number };
  pushConfig?: {
    pushEndpoint?: string;
    oidcToken?: { serviceAccountEmail?: string; audience?: string };
    noWrapper?: { writeMetadata?: boolean };
  };
}>;

type Field = Readonly<{
  name: string;
  indexConfig?: {
    indexes?: readonly { state?: string; queryScope?: string; fields?: readonly { order?: string }[] }[];
  };
  ttlConfig?: { state?: string };
}>;

export type Resources = Readonly<{
  subscription: Subscription;
  /** By the name of a topic, as `snapshots`. */
  subscriptions: { subscriptions?: readonly string[] };
  snapshots: { snapshots?: readonly string[] };
  queue: {
    state?: string;
    retryConfig?: { maxAttempts?: number; maxRetryDuration?: string };
    /** Only the local stack reports this. Version 2 of the Cloud Tasks API has no statistics. */
    stats?: { tasksCount: number };
  };
  /** Of Cloud Scheduler. */
  job: { state?: string; lastAttemptTime?: string; status?: { code?: number } };
  /** Of App Engine: `apps/P`, or `apps/P/services/S`, which has no status. */
  application: { servingStatus?: string };
  /** Of Cloud Run. */
  service: {
    createTime?: string;
    invokerIamDisabled?: boolean;
    scaling?: { scalingMode?: string; manualInstanceCount?: number };
    latestReadyRevision?: string;
    traffic?: readonly { revision?: string; percent?: number }[];
    terminalCondition?: { state?: string; message?: string };
    template?: { containers?: readonly { env?: readonly { name: string; value?: string }[] }[] };
  };
  database: { type?: string; locationId?: string; databaseEdition?: string; concurrencyMode?: string };
  /** By the name of a database: the fields that have an index setting or a TTL policy of their own. */
  fields: { fields?: readonly Field[] };
  /** By `projects/P`. */
  alerts: {
    alertPolicies?: readonly {
      enabled?: boolean;
      validity?: { code?: number };
      notificationChannels?: readonly string[];
      conditions?: unknown;
    }[];
  };
  /** By the name of a project, topic, subscription, queue, service or service account. */
  policy: {
    bindings?: readonly { role: string; members?: readonly string[]; condition?: { expression?: string } }[];
  };
}>;

export type SeriesName =
  | 'backlog'
  | 'oldest'
  | 'acknowledged'
  | 'retried'
  | 'handling'
  | 'lateness'
  | 'failedTasks';
export type Point = readonly [atMs: number, value: number];
export type Period = Readonly<{ fromMs: number; toMs: number; stepMs: number }>;

/** Each call settles within seconds. It rejects with `NOT_READABLE` where the caller may not ask. */
export type Cloud = Readonly<{
  /** Undefined where the resource does not exist. */
  read<Kind extends keyof Resources>(kind: Kind, name: string): Promise<Resources[Kind] | undefined>;
  /** Of a subscription, `lateness` and `failedTasks` of a queue; the oldest point first. Times are in seconds, rates per second. */
  series(series: SeriesName, name: string, period: Period): Promise<readonly Point[]>;
  /** The bodies of up to 1,000 tasks of a queue. Only the local stack has this, because Desk's roles cannot read tasks. */
  taskBodies?(queue: string): Promise<readonly Uint8Array[]>;
}>;

export const millisecondsOf = (duration: string): number => Math.round(Number.parseFloat(duration) * 1_000);

/** Asks for each thing once, so that the checks of one report share their calls and agree with each other. */
export function askingOnce(cloud: Cloud): Cloud {
  const answers = new Map<string, Promise<unknown>>();
  const once = <Answer>(key: string, ask: () => Promise<Answer>): Promise<Answer> => {
    if (!answers.has(key)) answers.set(key, ask());
    return answers.get(key) as Promise<Answer>;
  };
  return {
    read: (kind, name) => once(`${kind} ${name}`, () => cloud.read(kind, name)),
    series: (series, name, period) =>
      once(`${series} ${name} ${period.toMs - period.fromMs}`, () => cloud.series(series, name, period)),
  };
}
