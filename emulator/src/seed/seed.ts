/**
 * A seed describes the topics, subscriptions, queues and documents that a stack starts with. Each item is created with
 * an ordinary API call, so the servers validate it.
 *
 * Options use Google's JSON names (https://cloud.google.com/pubsub/docs/reference/rest,
 * https://cloud.google.com/tasks/docs/reference/rest). A subscription may also have `expirationPeriod` instead of
 * `expirationPolicy`.
 */
import type protobuf from 'protobufjs';
import { pubsubType, tasksType } from '../edge/protos.ts';
import { parseDefinitions } from '../firestore/indexing/index-definitions.ts';
import { checkTriggers, type Trigger } from '../firestore/triggers.ts';
import type { TtlPolicy } from '../firestore/database/ttl.ts';
import { fromJson } from '../edge/proto-json.ts';
import { DEFAULT_PROJECT, validateProjectId, type Service } from '../services.ts';
import { toCommitRequest } from './documents.ts';
import { withExpirationPolicy } from './expiration-period.ts';
import {
  type NamedItem,
  readNamedItems,
  readObject,
  type Options,
  readOptionalString,
  type Path,
  type FormatLocation,
  locateIn,
  SeedError,
} from './seed-parts.ts';

type SeedStep = Readonly<{
  /** The location in the seed, for error messages. */
  at: string;
  service: Service;
  rpc: 'CreateTopic' | 'CreateSubscription' | 'CreateQueue' | 'Commit';
  request: object;
}>;

export type Seed = Readonly<{
  project: string;
  ttl: readonly TtlPolicy[];
  triggers: readonly Trigger[];
  /** The index definitions, as `startFirestore` takes them, or undefined if there are none. */
  indexes: object | undefined;
  /** The calls, in dependency order. Calls with the same `rpc` are independent of each other. */
  steps: readonly SeedStep[];
  /** Returns the same seed with its short names resolved in another project. */
  in(project: string): Seed;
}>;

/**
 * A collection of named resources. It is either an array, whose items are names or objects with a `name`, or an object
 * keyed by name.
 */
type NamedParts = readonly unknown[] | Readonly<Record<string, unknown>>;

export type SeedDescription = Readonly<{
  /** The project that short resource names, such as `orders`, belong to. Default: `demo-project`. */
  project?: string;
  /** The location for short queue names. Default: `us-central1`. */
  location?: string;
  /** The topics, with Google's options. Each topic can list its own `subscriptions`. */
  topics?: NamedParts;
  /** Subscriptions that are not nested in a topic. Each must name its `topic`. */
  subscriptions?: NamedParts;
  queues?: NamedParts;
  firestore?: Readonly<{
    /** Documents by path. Use Google's typed form, such as `{ timestampValue: … }`, for types that JSON lacks. */
    documents?: Readonly<Record<string, object>>;
    /** The TTL field of each collection group. */
    ttl?: Readonly<Record<string, string>>;
    /** Maps a collection path to the URL that receives an event for each new document. */
    triggers?: Readonly<Record<string, string>>;
    /** The composite indexes, in the format of firestore.indexes.json. */
    indexes?: readonly object[];
    fieldOverrides?: readonly object[];
  }>;
}>;

const ROOT_KEYS = ['project', 'location', 'topics', 'subscriptions', 'queues', 'firestore'];
const DOCUMENTS_PATH = ['firestore', 'documents'];
const FIRESTORE_KEYS = ['documents', 'ttl', 'triggers', 'indexes', 'fieldOverrides'];

/** Creates a seed from a plain object. Throws an error that names the path of a mistake. */
export function seedFrom(description: SeedDescription, locate: FormatLocation = locateIn('seed')): Seed {
  const seedRoot = readObject(description, [], locate, ROOT_KEYS);
  const project = readProject(seedRoot, locate);
  const location = readOptionalString(seedRoot['location'], ['location'], locate) ?? 'us-central1';
  const toFullName = (kind: string, name: string): string =>
    name.startsWith('projects/') ? name : `projects/${project}/${kind}/${name}`;
  const firestore = readObject(seedRoot['firestore'] ?? {}, ['firestore'], locate, FIRESTORE_KEYS);

  const parseRequest = (type: protobuf.Type, json: object, path: Path): object =>
    checkAt(path, locate, () => fromJson(type, json));
  const toSubscriptionStep = ({ name, options, path }: NamedItem, parentTopic?: string): SeedStep => {
    const { topic, deadLetterPolicy, ...otherOptions } = withExpirationPolicy(options, path, locate);
    if (parentTopic !== undefined && topic !== undefined) {
      throw new SeedError(locate(path), 'A subscription that is nested in a topic cannot set topic.');
    }
    const topicName = parentTopic ?? readOptionalString(topic, [...path, 'topic'], locate);
    if (topicName === undefined)
      throw new SeedError(locate(path), 'topic is missing. Expected: the name of a topic.');
    const json = {
      ...otherOptions,
      name: toFullName('subscriptions', name),
      topic: toFullName('topics', topicName),
      ...(deadLetterPolicy !== undefined && {
        deadLetterPolicy: withFullDeadLetterTopic(deadLetterPolicy, toFullName),
      }),
    };
    const parsedRequest = parseRequest(pubsubType('Subscription'), json, path);
    return { at: locate(path), service: 'pubsub', rpc: 'CreateSubscription', request: parsedRequest };
  };

  const topics = readNamedItems(seedRoot['topics'], ['topics'], locate);
  const steps: SeedStep[] = topics.map(({ name, options, path }) => {
    const { subscriptions: _, ...topic } = options;
    const parsedRequest = parseRequest(
      pubsubType('Topic'),
      { ...topic, name: toFullName('topics', name) },
      path,
    );
    return { at: locate(path), service: 'pubsub', rpc: 'CreateTopic', request: parsedRequest };
  });
  for (const { name, options, path } of topics) {
    const nestedSubscriptions = readNamedItems(options['subscriptions'], [...path, 'subscriptions'], locate);
    steps.push(...nestedSubscriptions.map((each) => toSubscriptionStep(each, name)));
  }
  steps.push(
    ...readNamedItems(seedRoot['subscriptions'], ['subscriptions'], locate).map((each) =>
      toSubscriptionStep(each),
    ),
    ...readNamedItems(seedRoot['queues'], ['queues'], locate).map(({ name, options, path }): SeedStep => {
      const queue = { ...options, name: toFullName(`locations/${location}/queues`, name) };
      const parent = queue.name.replace(/\/queues\/[^/]*$/, '');
      const parsedRequest = parseRequest(tasksType('CreateQueueRequest'), { parent, queue }, path);
      return { at: locate(path), service: 'tasks', rpc: 'CreateQueue', request: parsedRequest };
    }),
    ...readNamedItems(
      readObject(firestore['documents'] ?? {}, DOCUMENTS_PATH, locate),
      DOCUMENTS_PATH,
      locate,
    ).map((each): SeedStep => {
      const at = locate(each.path);
      return { at, service: 'firestore', rpc: 'Commit', request: toCommitRequest(each, project, at) };
    }),
  );
  return {
    project,
    ttl: readTtlPolicies(firestore['ttl'], locate),
    triggers: readTriggers(firestore['triggers'], locate),
    indexes: readIndexes(firestore, locate),
    steps,
    in: (otherProject) => seedFrom({ ...description, project: otherProject }, locate),
  };
}

/** Runs `check`, and rethrows its error as a SeedError with the location of `path`. */
function checkAt<Value>(path: Path, locate: FormatLocation, check: () => Value): Value {
  try {
    return check();
  } catch (error) {
    throw new SeedError(locate(path), error instanceof Error ? error.message : String(error));
  }
}

function readProject({ project }: Options, locate: FormatLocation): string {
  const projectId = readOptionalString(project, ['project'], locate) ?? DEFAULT_PROJECT;
  return checkAt(['project'], locate, () => validateProjectId(projectId, 'it'));
}

function withFullDeadLetterTopic(
  policy: unknown,
  toFullName: (kind: string, name: string) => string,
): unknown {
  if (typeof policy !== 'object' || policy === null || !('deadLetterTopic' in policy)) return policy;
  const { deadLetterTopic: topic } = policy;
  return typeof topic === 'string' ? { ...policy, deadLetterTopic: toFullName('topics', topic) } : policy;
}

function readIndexes({ indexes, fieldOverrides }: Options, locate: FormatLocation): object | undefined {
  if (indexes === undefined && fieldOverrides === undefined) return undefined;
  const definitions = { indexes: indexes ?? [], fieldOverrides: fieldOverrides ?? [] };
  const path = ['firestore', indexes === undefined ? 'fieldOverrides' : 'indexes'];
  checkAt(path, locate, () => parseDefinitions(definitions, 'firestore'));
  return definitions;
}

function readTriggers(value: unknown, locate: FormatLocation): readonly Trigger[] {
  return Object.entries(readObject(value ?? {}, ['firestore', 'triggers'], locate)).map(
    ([collection, url]) => {
      const path = ['firestore', 'triggers', collection];
      const trigger = { collection, url: readOptionalString(url, path, locate) ?? '' };
      checkAt(path, locate, () => checkTriggers([trigger]));
      return trigger;
    },
  );
}

function readTtlPolicies(value: unknown, locate: FormatLocation): readonly TtlPolicy[] {
  return Object.entries(readObject(value ?? {}, ['firestore', 'ttl'], locate)).map(
    ([collectionGroup, field]) => {
      const path = ['firestore', 'ttl', collectionGroup];
      const text = readOptionalString(field, path, locate);
      if (text === undefined)
        throw new SeedError(locate(path), 'The TTL field is missing. Expected: a field name.');
      return { collectionGroup, field: text };
    },
  );
}
