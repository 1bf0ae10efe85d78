/**
 * `guarantees.json`: which functions a deployment has, and what each is connected to. No store and no service of Google's
 * can list that, so the deployment writes it: Terraform, `gcloud.sh` or the local stack.
 *
 * The file repeats each function's variables as they are deployed and adds only what they do not say. A writer therefore
 * translates nothing, and the doctor can compare the file with the live service variable by variable. It has no secrets.
 */
import type { Duration } from '../../core/duration.ts';
import * as variable from '../../environment/index.ts';
import { ConfigError, refused, refusedAs } from '../../core/errors.ts';
import { InputError, parseJsonDocument } from '../../input/index.ts';
import * as is from '../../core/options.ts';
import { checkIdentifier } from '../../postgres/names.ts';
import { type AppEntry, checkApp, describeSubscribers } from './subscribers.ts';

const KINDS = ['dedup', 'delay', 'fifo', 'pipeline', 'saga'] as const;
type Variables = Readonly<Record<string, string>>;

/** What the subscription is to be set to, so that the windows can be judged before it exists. */
type PlannedSubscription = Readonly<{
  ackDeadline?: Duration;
  retention?: Duration;
  topicRetention?: Duration;
  minimumBackoff?: Duration;
  maximumBackoff?: Duration;
  maxDeliveryAttempts?: number;
  filter?: string;
}>;

/** A process on Cloud Run or App Engine, or of the local stack. */
type Service = Readonly<{
  environment: Variables;
  url?: string;
  /** `projects/P/locations/L/services/S` on Cloud Run, `apps/P/services/S` on App Engine. */
  service?: string;
  /** The e-mail address of the account that it runs as. */
  account?: string;
}>;

type FunctionEntry = Service &
  Readonly<{
    kind: (typeof KINDS)[number];
    sourceTopic: string;
    /** A message that is published here reaches this function alone. */
    returnTopic?: string;
    deadLetterSubscription?: string;
    /** The e-mail address of the account that Pub/Sub calls it as. */
    pushAccount?: string;
    subscription?: PlannedSubscription;
    /** `job`: `projects/P/locations/L/jobs/J` of Cloud Scheduler. */
    sweep?: Readonly<{ every: Duration; job?: string; account?: string }>;
  }>;

/**
 * An orchestrator of sagas in a program of yours, and the topic that it receives from. Its instances are in a `schema` of
 * the Postgres at `DATABASE_URL`, or in a `collection` of the desk's own database in Firestore.
 */
export type Orchestrator = Readonly<
  { consumer: string; topic: string } & ({ schema: string } | { collection: string })
>;

type DescriptionFile = Readonly<{
  version: 1;
  project: string;
  projectNumber?: string;
  functions: readonly FunctionEntry[];
  app?: AppEntry;
  orchestrators?: readonly Orchestrator[];
  republisher?: Service;
  /** The control address of the local stack, which then answers in place of Google's admin APIs. */
  localStack?: string;
  /** When traffic counts as too much: the mean backlog of an hour (100), and the p95 of the wait (`5s`). */
  thresholds?: Readonly<{ backlog?: number; wait?: Duration }>;
}>;

/** A function with what its variables say, or a subscriber. Topics, subscriptions and queues have their full names. */
export type DescribedFunction = Omit<FunctionEntry, 'kind'> &
  Readonly<{
    kind: FunctionEntry['kind'] | 'subscriber';
    consumer: string;
    /** The subscription, which scopes claims, streams and schedules. */
    source: string;
    targetTopic: string | undefined;
    deadLetterTopic: string;
    firestore: Readonly<{ database: string; collectionPrefix: string }>;
    /** Undefined, as the two below, where the function has no such stage. */
    claims: Readonly<{ store: 'firestore' | 'redis' | 'postgres' }> | undefined;
    streams: Readonly<{ scope: 'source' | 'consumer' }> | undefined;
    /** `topic`: where a delayed message is published when it is due. */
    delays:
      | Readonly<{ queues: readonly string[]; topic: string; ledger: 'keys' | 'all' | 'off' }>
      | undefined;
    hasOutbox: boolean;
  }>;

/** What is deployed, as `parseDescription` reads it from `guarantees.json`. `functions` includes the subscribers. */
export type Description = Omit<DescriptionFile, 'functions' | 'app' | 'orchestrators'> &
  Readonly<{ functions: readonly DescribedFunction[]; orchestrators: readonly Orchestrator[] }>;

/**
 * Reads the text of `guarantees.json`. A field that is `null` counts as absent, which is how Terraform writes one. Throws
 * ConfigError `INVALID_OPTION` with the path of the first field that is not accepted.
 *
 * @example
 * const { functions } = parseDescription(await readFile('guarantees.json', 'utf8'));
 */
export function parseDescription(text: string): Description {
  is.anyText('description', text);
  const parsed = parseJson(text);
  is.checkOptions<DescriptionFile>(parsed, FILE, 'description');
  const { app, ...file } = parsed as DescriptionFile;
  const functions = file.functions.map((entry, index) => {
    try {
      return describeFunction(file.project, entry);
    } catch (error) {
      if (error instanceof ConfigError) error.message = `description.functions[${index}]: ${error.message}`;
      throw error;
    }
  });
  if (app !== undefined) functions.push(...describeSubscribers(file.project, app));
  const orchestrators = (file.orchestrators ?? []).map((entry, index) => ({
    ...entry,
    topic: variable.fullName(
      file.project,
      'topics',
      `description.orchestrators[${index}].topic`,
      entry.topic,
    ),
  }));
  const consumers = [...functions, ...orchestrators].map(({ consumer }) => consumer);
  const repeated = consumers.find((consumer, index) => consumers.indexOf(consumer) !== index);
  if (repeated !== undefined) throw refused('CONSUMER', repeated, 'another name for each function');
  return { ...file, functions, orchestrators };
}

function parseJson(text: string): unknown {
  try {
    return withoutNulls(parseJsonDocument(text, 'description').value);
  } catch (error) {
    if (!(error instanceof InputError)) throw error;
    const problem = `no JSON that can be read (line ${error.line}: ${error.problem})`;
    throw refusedAs('description', problem, 'the text of guarantees.json');
  }
}

function withoutNulls(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value ?? undefined;
  if (Array.isArray(value)) return value.map(withoutNulls);
  const members = Object.entries(value).filter(([, member]) => member !== null);
  return Object.fromEntries(members.map(([name, member]) => [name, withoutNulls(member)]));
}

function describeFunction(project: string, entry: FunctionEntry): DescribedFunction {
  const { kind, environment, returnTopic, deadLetterSubscription } = entry;
  const topic = (path: string, id: string): string => variable.fullName(project, 'topics', path, id);
  const subscription = (path: string, id: string): string =>
    variable.fullName(project, 'subscriptions', path, id);
  const source = variable.required(environment, 'SOURCE_SUBSCRIPTION', 'the subscription of the function');
  const sourceTopic = topic('sourceTopic', entry.sourceTopic);
  const targetTopic = kind === 'saga' ? undefined : variable.topic(environment, project, 'TARGET_TOPIC');
  // With a message policy, delayed messages come back through the function's own return topic.
  const policyReturnTopic = variable.optional(environment, 'RETURN_TOPIC');
  const plainDueTopic = kind === 'delay' && targetTopic !== undefined ? targetTopic : sourceTopic;
  return {
    ...entry,
    consumer: variable.optional(environment, 'CONSUMER') ?? entry.service?.split('/').at(-1) ?? kind,
    source: subscription('SOURCE_SUBSCRIPTION', source),
    sourceTopic,
    targetTopic,
    deadLetterTopic: variable.topic(environment, project, 'DEAD_LETTER_TOPIC'),
    ...(returnTopic !== undefined && { returnTopic: topic('returnTopic', returnTopic) }),
    ...(deadLetterSubscription !== undefined && {
      deadLetterSubscription: subscription('deadLetterSubscription', deadLetterSubscription),
    }),
    firestore: variable.firestoreNames(environment),
    claims: ['dedup', 'pipeline', 'saga'].includes(kind)
      ? { store: variable.choice(environment, 'DEDUP_STORE', ['firestore', 'redis', 'postgres']) }
      : undefined,
    streams: ['fifo', 'pipeline'].includes(kind)
      ? { scope: variable.choice(environment, 'ORDER_SCOPE', ['source', 'consumer']) }
      : undefined,
    delays: ['delay', 'pipeline', 'saga'].includes(kind)
      ? {
          queues: variable.delayQueues(environment, project),
          topic: policyReturnTopic === undefined ? plainDueTopic : topic('RETURN_TOPIC', policyReturnTopic),
          ledger: variable.choice(environment, 'DELAY_LEDGER', ['keys', 'all', 'off']),
        }
      : undefined,
    hasOutbox: kind === 'saga' || variable.choice(environment, 'OUTBOX', ['off', 'on']) === 'on',
  };
}

/** They may hold a password. The desk and the commands read them from their own environment. */
const SECRETS = ['REDIS_URL', 'POSTGRES_URL'];

const variables: is.Check = (path, value) => {
  is.isObject(path, value);
  for (const [name, text] of Object.entries(value as object)) {
    if (SECRETS.includes(name)) throw refusedAs(`${path}.${name}`, 'set', 'no secret in this file');
    is.anyText(`${path}.${name}`, text);
  }
};

/** The name becomes the path of a call to Google, so it has nothing that a URL would read otherwise. */
const resource =
  (form: RegExp, accepted: string): is.Check =>
  (path, value) => {
    if (typeof value !== 'string' || !form.test(value)) throw refused(path, value, accepted);
  };

const SERVICE: is.Shape<Required<Service>> = {
  environment: is.required(variables),
  url: is.text,
  service: resource(
    /^(projects\/[\w:.-]+\/locations\/[\w-]+|apps\/[\w:.-]+)\/services\/[\w-]+$/,
    'projects/P/locations/L/services/S or apps/P/services/S',
  ),
  account: is.text,
};

const FUNCTION: is.Shape<Required<FunctionEntry>> = {
  ...SERVICE,
  kind: is.required(is.oneOf(...KINDS)),
  sourceTopic: is.required(is.text),
  returnTopic: is.text,
  deadLetterSubscription: is.text,
  pushAccount: is.text,
  subscription: is.objectOf<PlannedSubscription>({
    ackDeadline: is.duration,
    retention: is.duration,
    topicRetention: is.duration,
    minimumBackoff: is.duration,
    maximumBackoff: is.duration,
    maxDeliveryAttempts: is.whole(5, 100),
    filter: is.anyText,
  }),
  sweep: is.objectOf<NonNullable<FunctionEntry['sweep']>>({
    every: is.required(is.durationFrom('1s')),
    job: resource(/^projects\/[\w:.-]+\/locations\/[\w-]+\/jobs\/[\w-]+$/, 'projects/P/locations/L/jobs/J'),
    account: is.text,
  }),
};

const orchestrator: is.Check = (path, value) => {
  const named = { consumer: is.required(is.text), topic: is.required(is.text) };
  is.checkOptions(value, { ...named, schema: checkIdentifier, collection: is.text }, path);
  const places = ['schema', 'collection'].filter((field) => field in (value as object));
  if (places.length !== 1)
    throw refusedAs(
      path,
      `in ${places.length} stores`,
      'either a schema of Postgres or a collection of Firestore',
    );
};

const FILE: is.Shape<Required<DescriptionFile>> = {
  version: is.required(is.whole(1, 1)),
  project: is.required(resource(/^[\w:.-]+$/, 'the project ID')),
  projectNumber: resource(/^\d+$/, 'the project number, as a text'),
  functions: is.required(is.listOf(is.objectOf<FunctionEntry>(FUNCTION))),
  app: checkApp,
  orchestrators: is.listOf(orchestrator),
  republisher: is.objectOf<Service>(SERVICE),
  localStack: is.text,
  thresholds: is.objectOf<NonNullable<DescriptionFile['thresholds']>>({
    backlog: is.whole(1),
    wait: is.duration,
  }),
};
