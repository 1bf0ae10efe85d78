/**
 * The methods that a fault rule can name, with each method's resource and supported actions.
 *
 * RPCs are read from the service descriptors, so a new RPC needs no entry here. A method's `about` lists the request
 * fields that may name the resource, and the first field that holds a string is used. By default, `about` is the field
 * in the RPC's REST path.
 *
 * A rule can also name work that a server starts itself: `deliver` and `push` for a subscription, `dispatch` for a
 * queue, and `trigger` for a collection. `connect` is a new gRPC connection to Pub/Sub.
 */
import { definitionOf, type Rpc } from '../edge/protos.ts';
import { variablesOf } from '../edge/rest-routes.ts';
import type { ActionType, Service } from './plan.ts';

type MethodKind = 'unary' | 'serverStream' | 'bidiStream' | 'connect' | 'deliver' | 'request' | 'trigger';

export type Method = Readonly<{
  kind: MethodKind;
  about: readonly string[];
  /** An extra action that the method supports, in addition to those of its kind. */
  also?: ActionType;
}>;

const WRITE_RESOURCE_PATHS = [
  'writes.0.update.name',
  'writes.0.delete',
  'writes.0.transform.document',
  'database',
];

/** Per-method settings that cannot be derived from the RPC's descriptor. */
const METHOD_OVERRIDES: Readonly<Record<string, Partial<Method>>> = {
  Publish: { also: 'duplicate' },
  Acknowledge: { also: 'drop-ack' },
  ModifyAckDeadline: { also: 'drop-ack' },
  StreamingPull: { about: ['subscription'], also: 'close' },
  CreateSnapshot: { about: ['name', 'subscription'] },
  ValidateMessage: { about: ['name', 'parent'] },
  BatchGetDocuments: { about: ['documents.0', 'database'] },
  Commit: { about: WRITE_RESOURCE_PATHS },
  BatchWrite: { about: WRITE_RESOURCE_PATHS },
  CreateQueue: { about: ['queue.name', 'parent'] },
};

const NON_RPC_METHODS: Readonly<Record<Service, Readonly<Record<string, Method>>>> = {
  pubsub: {
    connect: { kind: 'connect', about: [] },
    deliver: { kind: 'deliver', about: [] },
    push: { kind: 'request', about: [] },
  },
  firestore: { trigger: { kind: 'trigger', about: [] } },
  tasks: { dispatch: { kind: 'request', about: [] } },
};

export function methodsOf(service: Service): Readonly<Record<string, Method>> {
  const rpcs = Object.entries(definitionOf(service)).map(([name, rpc]) => [name, rpcMethod(name, rpc)]);
  return { ...Object.fromEntries(rpcs), ...NON_RPC_METHODS[service] };
}

export const rpcMethod = (name: string, { requestStream, responseStream, http }: Rpc): Method => ({
  kind: requestStream ? 'bidiStream' : responseStream ? 'serverStream' : 'unary',
  about: variablesOf(http[0]?.template ?? '').slice(0, 1),
  ...METHOD_OVERRIDES[name],
});

/** The actions that each kind of method supports, with their allowed fields. */
const ACTION_FIELDS: Readonly<Record<MethodKind, Readonly<Partial<Record<ActionType, readonly string[]>>>>> =
  {
    unary: {
      fail: ['code', 'message'],
      'lose-reply': ['code'],
      delay: ['ms'],
      cut: ['when'],
      'kill-caller': ['when'],
      restart: ['state', 'downMs'],
    },
    serverStream: {
      fail: ['code', 'message'],
      'lose-reply': ['code'],
      delay: ['ms'],
      cut: ['afterMessages'],
      'kill-caller': [],
      restart: ['state', 'downMs'],
    },
    bidiStream: {
      fail: ['code', 'message'],
      delay: ['ms'],
      cut: ['afterMessages'],
      restart: ['state', 'downMs'],
    },
    connect: { 'limit-streams': ['max'] },
    deliver: { delay: ['ms'], duplicate: [], reorder: ['window', 'atMostMs'] },
    request: { fail: ['status'], 'lose-reply': [], delay: ['ms'], duplicate: [] },
    trigger: { fail: ['status'], 'lose-reply': [], delay: ['ms'], duplicate: [], lose: [] },
  };

/** Returns the action's allowed fields for this method, or undefined if the method does not support the action. */
export function allowedActionFields({ kind, also }: Method, type: ActionType): readonly string[] | undefined {
  if (also !== type) return ACTION_FIELDS[kind][type];
  return type === 'close' ? ['afterMs'] : [];
}

/** Returns the actions that the method supports. */
export function actionsOf({ kind, also }: Method): readonly string[] {
  return [...Object.keys(ACTION_FIELDS[kind]), ...(also === undefined ? [] : [also])];
}

export const isRpc = ({ kind }: Method): boolean =>
  kind === 'unary' || kind === 'serverStream' || kind === 'bidiStream';

const TASK_NAME_PATTERN = /^(projects\/[^/]+\/locations\/[^/]+\/queues\/[^/]+)\/tasks\/[^/]*$/;

/** Returns the resource that a request refers to, or '' if it names none. A task maps to its queue. */
export function resourceOf(method: Method, message: unknown): string {
  for (const path of method.about) {
    const value = stringAt(message, path);
    if (value !== '') return TASK_NAME_PATTERN.exec(value)?.[1] ?? value;
  }
  return '';
}

/** Returns the string at a dotted path, or '' if there is none. */
export function stringAt(request: unknown, path: string): string {
  let value: unknown = request;
  for (const segment of path.split('.')) {
    value = typeof value === 'object' && value !== null ? Reflect.get(value, segment) : undefined;
  }
  return typeof value === 'string' ? value : '';
}
