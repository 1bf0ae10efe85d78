/**
 * The descriptors of the three services, from the protos that Google's client packages ship. Codecs, the JSON form, REST
 * routes, the methods that faults can name and the table of fields are all derived from them.
 *
 * A process reads each file once, when it first needs it.
 */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import type { ServiceDefinition } from '@grpc/grpc-js';
import protobuf from 'protobufjs';

/** A method as @grpc/grpc-js takes it, with its descriptors. */
export type Rpc = ServiceDefinition[string] &
  Readonly<{ request: protobuf.Type; response: protobuf.Type; http: readonly HttpRule[] }>;

/** A binding of `google.api.http`. `body` names the field that the body holds; `*` is the whole request. */
export type HttpRule = Readonly<{ verb: string; template: string; body: string | undefined }>;

/** Methods by their names, as in `CreateTopic`. */
export type Definition = Readonly<Record<string, Rpc>>;

/** How messages look to the methods: camel case, 64-bit numbers as strings, enums as names, defaults filled in. */
const FORM = { longs: String, enums: String, bytes: Buffer, defaults: true, oneofs: true };

/** The package that ships the protos of a folder; google-gax ships all others. */
const PACKAGES = [
  ['google/pubsub/', '@google-cloud/pubsub'],
  ['google/firestore/', '@google-cloud/firestore'],
  ['google/cloud/tasks/', '@google-cloud/tasks'],
] as const;

const PUBSUB = 'google/pubsub/v1/pubsub.proto';
const TASKS = 'google/cloud/tasks/v2/cloudtasks.proto';

export const pubsubServiceDefinitions = () => ({
  publisher: serviceOf(PUBSUB, 'google.pubsub.v1.Publisher'),
  subscriber: serviceOf(PUBSUB, 'google.pubsub.v1.Subscriber'),
  schemaService: serviceOf(PUBSUB, 'google.pubsub.v1.SchemaService'),
  iamPolicy: serviceOf('google/iam/v1/iam_policy.proto', 'google.iam.v1.IAMPolicy'),
});

export const firestoreDefinition = (): Definition =>
  serviceOf('google/firestore/v1/firestore.proto', 'google.firestore.v1.Firestore');

export const cloudTasksDefinition = (): Definition => serviceOf(TASKS, 'google.cloud.tasks.v2.CloudTasks');

/** All methods of one server. Those of Pub/Sub's four services have different names. */
export function definitionOf(server: 'pubsub' | 'firestore' | 'tasks'): Definition {
  if (server === 'pubsub') return Object.assign({}, ...Object.values(pubsubServiceDefinitions()));
  return server === 'firestore' ? firestoreDefinition() : cloudTasksDefinition();
}

/** A message by its name within the package, as in `Topic`. */
export const pubsubType = (name: string): protobuf.Type =>
  load(PUBSUB).lookupType(`google.pubsub.v1.${name}`);
export const tasksType = (name: string): protobuf.Type =>
  load(TASKS).lookupType(`google.cloud.tasks.v2.${name}`);
/** `Status`, or one of its details. */
export const statusType = (name: string): protobuf.Type =>
  load('google/rpc/status.proto', 'google/rpc/error_details.proto').lookupType(`google.rpc.${name}`);

export const encode = (type: protobuf.Type, message: object): Buffer =>
  type.encode(type.fromObject(message)).finish() as Buffer;

export const decode = (type: protobuf.Type, bytes: Uint8Array): Record<string, unknown> =>
  type.toObject(type.decode(bytes), FORM);

const roots = new Map<string, protobuf.Root>();
const services = new Map<string, Definition>();

function serviceOf(file: string, name: string): Definition {
  const known =
    services.get(name) ??
    Object.fromEntries(
      load(file)
        .lookupService(name)
        .methodsArray.map((each) => [each.name, rpcOf(name, each)]),
    );
  services.set(name, known);
  return known;
}

function rpcOf(service: string, method: protobuf.Method): Rpc {
  const { name, resolvedRequestType: request, resolvedResponseType: response } = method;
  if (request === null || response === null) throw new Error(`the messages of ${name} are not defined`);
  const options = (method.parsedOptions ?? []) as readonly Readonly<Record<string, Binding>>[];
  return {
    path: `/${service}/${name}`,
    originalName: name.replace(/^./, (letter) => letter.toLowerCase()),
    requestStream: method.requestStream === true,
    responseStream: method.responseStream === true,
    requestSerialize: (message: object) => encode(request, message),
    requestDeserialize: (bytes) => decode(request, bytes),
    responseSerialize: (message: object) => encode(response, message),
    responseDeserialize: (bytes) => decode(response, bytes),
    request,
    response,
    http: options.flatMap((option) => option['(google.api.http)'] ?? []).flatMap(rulesOf),
  };
}

type Binding = Readonly<
  Partial<Record<'get' | 'post' | 'put' | 'patch' | 'delete' | 'body', string>> & {
    additional_bindings?: Binding | Binding[];
  }
>;

const rulesOf = ({ body, additional_bindings: more = [], ...verbs }: Binding): readonly HttpRule[] => [
  ...Object.entries(verbs).map(([verb, template]) => ({ verb: verb.toUpperCase(), template, body })),
  ...[more].flat().flatMap(rulesOf),
];

function load(...files: string[]): protobuf.Root {
  const known = roots.get(files.join());
  if (known !== undefined) return known;
  const root = new protobuf.Root();
  // google/api only declares options, which the parser keeps without their declarations.
  root.resolvePath = (_, file) => (file.startsWith('google/api/') ? null : pathOf(file));
  root.loadSync(files).resolveAll();
  roots.set(files.join(), root);
  return root;
}

/** The packages' `exports` hide their protos, so the search goes upwards from the main entry. */
function pathOf(file: string): string {
  const name = PACKAGES.find(([folder]) => file.startsWith(folder))?.[1] ?? 'google-gax';
  const entry = generatedClientOf(createRequire(import.meta.url).resolve(name), name);
  for (let folder = dirname(entry); folder !== dirname(folder); folder = dirname(folder)) {
    const path = join(folder, 'protos', file);
    if (existsSync(path)) return path;
  }
  throw new Error(`the package at ${entry} does not ship ${file}`);
}

/** Firestore 9 keeps its generated client and current protos in a second package. Earlier versions have only one. */
function generatedClientOf(entry: string, name: string): string {
  if (name !== '@google-cloud/firestore') return entry;
  try {
    return createRequire(entry).resolve('@google-cloud/firestore-api');
  } catch {
    return entry;
  }
}
