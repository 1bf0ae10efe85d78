/**
 * A seed describes the topics, subscriptions, queues and documents that a stack starts with. Each item becomes the call
 * that a client would make, so the servers validate it.
 *
 * Options use Google's JSON names (https://cloud.google.com/pubsub/docs/reference/rest,
 * https://cloud.google.com/tasks/docs/reference/rest). A subscription may also have `expirationPeriod` instead of
 * `expirationPolicy`.
 */
import type protobuf from 'protobufjs';
import { pubsubType, tasksType } from '../edge/protos.ts';
import { parseDefinitions } from '../firestore/index-definitions.ts';
import { checkTriggers, type Trigger } from '../firestore/triggers.ts';
import type { TtlPolicy } from '../firestore/ttl.ts';
import { fromJson } from '../edge/proto-json.ts';
import { DEFAULT_PROJECT, projectOf, type Service } from '../stack/services.ts';
import { writeOf } from './documents.ts';
import { withExpirationPolicy } from './expiration-period.ts';
import {
  type Named,
  named,
  objectAt,
  type Options,
  optionalText,
  type Path,
  type PlaceOf,
  placeIn,
  SeedError,
} from './named.ts';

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

/** An array of names and of objects with a `name`, or an object with names as keys. */
type NamedParts = readonly unknown[] | Readonly<Record<string, unknown>>;

export type SeedDescription = Readonly<{
  /** The project for short names. Default: `demo-project`. */
  project?: string;
  /** The location for short queue names. Default: `us-central1`. */
  location?: string;
  /** The topics, with Google's options. Each topic can list its own `subscriptions`. */
  topics?: NamedParts;
  /** Further subscriptions. Each must name its `topic`. */
  subscriptions?: NamedParts;
  queues?: NamedParts;
  firestore?: Readonly<{
    /** Documents by path. Use Google's typed form, such as `{ timestampValue: … }`, for types that JSON lacks. */
    documents?: Readonly<Record<string, object>>;
    /** The TTL field of each collection group. */
    ttl?: Readonly<Record<string, string>>;
    /** Maps a collection path to the URL that receives an event for each new document. */
    triggers?: Readonly<Record<string, string>>;
    /** As in a firestore.indexes.json. */
    indexes?: readonly object[];
    fieldOverrides?: readonly object[];
  }>;
}>;

const KEYS = ['project', 'location', 'topics', 'subscriptions', 'queues', 'firestore'];
const DOCUMENTS = ['firestore', 'documents'];
const FIRESTORE_KEYS = ['documents', 'ttl', 'triggers', 'indexes', 'fieldOverrides'];

/** Creates a seed from a plain object. Throws an error that names the path of a mistake. */
export function seedFrom(description: SeedDescription, placeOf: PlaceOf = placeIn('seed')): Seed {
  const root = objectAt(description, [], placeOf, KEYS);
  const project = projectIn(root, placeOf);
  const location = optionalText(root['location'], ['location'], placeOf) ?? 'us-central1';
  const full = (kind: string, name: string): string =>
    name.startsWith('projects/') ? name : `projects/${project}/${kind}/${name}`;
  const firestore = objectAt(root['firestore'] ?? {}, ['firestore'], placeOf, FIRESTORE_KEYS);

  const request = (type: protobuf.Type, json: object, path: Path): object => {
    try {
      return fromJson(type, json);
    } catch (error) {
      throw new SeedError(placeOf(path), error instanceof Error ? error.message : String(error));
    }
  };
  const subscription = ({ name, options, path }: Named, ownTopic?: string): SeedStep => {
    const { topic, deadLetterPolicy, ...rest } = withExpirationPolicy(options, path, placeOf);
    if (ownTopic !== undefined && topic !== undefined) {
      throw new SeedError(placeOf(path), 'A subscription that is nested in a topic cannot set topic.');
    }
    const of = ownTopic ?? optionalText(topic, [...path, 'topic'], placeOf);
    if (of === undefined)
      throw new SeedError(placeOf(path), 'topic is missing. Expected: the name of a topic.');
    const json = {
      ...rest,
      name: full('subscriptions', name),
      topic: full('topics', of),
      ...(deadLetterPolicy !== undefined && { deadLetterPolicy: withFullTopic(deadLetterPolicy, full) }),
    };
    const made = request(pubsubType('Subscription'), json, path);
    return { at: placeOf(path), service: 'pubsub', rpc: 'CreateSubscription', request: made };
  };

  const topics = named(root['topics'], ['topics'], placeOf);
  const steps: SeedStep[] = topics.map(({ name, options, path }) => {
    const { subscriptions: _, ...topic } = options;
    const made = request(pubsubType('Topic'), { ...topic, name: full('topics', name) }, path);
    return { at: placeOf(path), service: 'pubsub', rpc: 'CreateTopic', request: made };
  });
  for (const { name, options, path } of topics) {
    const own = named(options['subscriptions'], [...path, 'subscriptions'], placeOf);
    steps.push(...own.map((each) => subscription(each, name)));
  }
  steps.push(
    ...named(root['subscriptions'], ['subscriptions'], placeOf).map((each) => subscription(each)),
    ...named(root['queues'], ['queues'], placeOf).map(({ name, options, path }): SeedStep => {
      const queue = { ...options, name: full(`locations/${location}/queues`, name) };
      const parent = queue.name.replace(/\/queues\/[^/]*$/, '');
      const made = request(tasksType('CreateQueueRequest'), { parent, queue }, path);
      return { at: placeOf(path), service: 'tasks', rpc: 'CreateQueue', request: made };
    }),
    ...named(objectAt(firestore['documents'] ?? {}, DOCUMENTS, placeOf), DOCUMENTS, placeOf).map(
      (each): SeedStep => {
        const at = placeOf(each.path);
        return { at, service: 'firestore', rpc: 'Commit', request: writeOf(each, project, at) };
      },
    ),
  );
  return {
    project,
    ttl: ttlOf(firestore['ttl'], placeOf),
    triggers: triggersOf(firestore['triggers'], placeOf),
    indexes: indexesOf(firestore, placeOf),
    steps,
    in: (other) => seedFrom({ ...description, project: other }, placeOf),
  };
}

function projectIn({ project }: Options, placeOf: PlaceOf): string {
  const given = optionalText(project, ['project'], placeOf) ?? DEFAULT_PROJECT;
  try {
    return projectOf(given, 'it');
  } catch (error) {
    throw new SeedError(placeOf(['project']), error instanceof Error ? error.message : String(error));
  }
}

function withFullTopic(policy: unknown, full: (kind: string, name: string) => string): unknown {
  if (typeof policy !== 'object' || policy === null || !('deadLetterTopic' in policy)) return policy;
  const { deadLetterTopic: topic } = policy;
  return typeof topic === 'string' ? { ...policy, deadLetterTopic: full('topics', topic) } : policy;
}

function indexesOf({ indexes, fieldOverrides }: Options, placeOf: PlaceOf): object | undefined {
  if (indexes === undefined && fieldOverrides === undefined) return undefined;
  const definitions = { indexes: indexes ?? [], fieldOverrides: fieldOverrides ?? [] };
  try {
    parseDefinitions(definitions, 'firestore');
  } catch (error) {
    const path = ['firestore', indexes === undefined ? 'fieldOverrides' : 'indexes'];
    throw new SeedError(placeOf(path), error instanceof Error ? error.message : String(error));
  }
  return definitions;
}

function triggersOf(value: unknown, placeOf: PlaceOf): readonly Trigger[] {
  return Object.entries(objectAt(value ?? {}, ['firestore', 'triggers'], placeOf)).map(
    ([collection, url]) => {
      const path = ['firestore', 'triggers', collection];
      const trigger = { collection, url: optionalText(url, path, placeOf) ?? '' };
      try {
        checkTriggers([trigger]);
      } catch (error) {
        throw new SeedError(placeOf(path), error instanceof Error ? error.message : String(error));
      }
      return trigger;
    },
  );
}

function ttlOf(value: unknown, placeOf: PlaceOf): readonly TtlPolicy[] {
  return Object.entries(objectAt(value ?? {}, ['firestore', 'ttl'], placeOf)).map(
    ([collectionGroup, field]) => {
      const path = ['firestore', 'ttl', collectionGroup];
      const text = optionalText(field, path, placeOf);
      if (text === undefined)
        throw new SeedError(placeOf(path), 'The TTL field is missing. Expected: a field name.');
      return { collectionGroup, field: text };
    },
  );
}
