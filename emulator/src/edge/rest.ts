/**
 * The REST form of a service, for `curl`, `gcloud` and clients with `fallback: true`. A request becomes the gRPC call that
 * a client library would make, so limits, errors, policies and faults are the server's own.
 */
import { type ServiceError, status } from '@grpc/grpc-js';
import { type Caller, caller } from './grpc-call.ts';
import { parseJsonBody } from './json-body.ts';
import { fieldAt, fromJson, invalidPayload, isObject, kindOf, toJson } from './proto-json.ts';
import type { Definition } from './protos.ts';
import { type RestAnswer, restError } from './rest-error.ts';
import { type Route, routesOf } from './rest-routes.ts';
import { invalidArgument } from './status.ts';

/** `query` without its question mark. Undefined where the path is none of the handler's. */
export type RestHandler = (
  method: string,
  path: string,
  query: string,
  body: Buffer,
) => Promise<RestAnswer | undefined>;

export type Rest = Readonly<{ handle: RestHandler; close(): void }>;

/**
 * Parameters of every Google API (https://cloud.google.com/apis/docs/system-parameters) that are no fields of a request:
 * they name the caller, or the layout. `fields` and `callback` would change the answer, and are refused as unknown.
 */
const SYSTEM = /^\$?(?:alt|access_token|key|oauth_token|prettyPrint|quotaUser|\.?xgafv)$/;

/** Longer than a call can wait for the locks of a transaction, which lives for 270 s. */
const LIMIT_MS = 300_000;

/** Over the gRPC server at `address`, this package's or Google's. It connects for the first request. Never rejects. */
export function restOver(address: string, definition: Definition): Rest {
  const routeOf = routesOf(definition);
  let client: Caller | undefined;
  const close = (): void => {
    client?.close();
    client = undefined;
  };
  const handle: RestHandler = async (method, path, query, body) => {
    const route = routeOf(method, path);
    if (route === undefined) return undefined;
    try {
      const parameters = new URLSearchParams(query);
      const enumsAsInts = wantsInts(parameters.get('alt') ?? parameters.get('$alt') ?? 'json');
      const request = fromJson(route.rpc.request, requestOf(route, parameters, body));
      client ??= caller(address, definition, LIMIT_MS);
      const reply = await client.call(route.name, request);
      const write = (message: unknown): object => toJson(route.rpc.response, message as object, enumsAsInts);
      return { status: 200, body: Array.isArray(reply) ? reply.map(write) : write(reply) };
    } catch (error) {
      // A channel that was refused backs off. The next request takes a new one, because the server may be up again.
      if ((error as Partial<ServiceError>).code === status.UNAVAILABLE) close();
      return restError(error);
    }
  };
  return { handle, close };
}

/** Google's own clients ask for enums as numbers. */
function wantsInts(alt: string): boolean {
  if (alt === 'json' || alt === 'json;enum-encoding=int') return alt !== 'json';
  throw invalidArgument(
    `The parameter alt is ${JSON.stringify(alt)}; accepted are json and json;enum-encoding=int.`,
  );
}

/** The request in JSON, from body, query and path. The path wins: it names what the request is about. */
function requestOf(route: Route, parameters: URLSearchParams, body: Buffer): unknown {
  const json = readBody(body);
  let request: unknown = {};
  if (json !== undefined) {
    if (route.body === undefined) throw invalidArgument(`The method ${route.name} takes no body.`);
    request = route.body === '*' ? json : { [route.body]: json };
  }
  const given = [...new Set(parameters.keys())]
    .filter((name) => !SYSTEM.test(name))
    .map((name) => [name, readParameter(route, name, parameters.getAll(name))] as const);
  const bound = route.bound.map(([path, value]) => [path, unescape(value)] as const);
  for (const [path, value] of [...given, ...bound]) request = withField(request, path.split('.'), value);
  return request;
}

function unescape(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    throw invalidArgument(`The path has a bad escape: ${name}`);
  }
}

function readParameter({ rpc }: Route, name: string, texts: readonly string[]): unknown {
  const field = fieldAt(rpc.request, name);
  if (field === undefined || kindOf(field) === 'message') {
    throw invalidPayload(
      `Unknown name ${JSON.stringify(name)}: Cannot bind query parameter. Field '${name}' could not be found in request message.`,
    );
  }
  const isLiteral = (text: string): boolean =>
    ['enum', 'bool'].includes(kindOf(field)) && /^(?:0|[1-9]\d*|true|false)$/.test(text);
  const values = texts.map((text): unknown => (isLiteral(text) ? JSON.parse(text) : text));
  return field.repeated ? values : values.at(-1);
}

/** What is no object stays as it is: `fromJson` refuses it with its place. */
function withField(json: unknown, [name, ...rest]: readonly string[], value: unknown): unknown {
  if (name === undefined) return value;
  return isObject(json) ? { ...json, [name]: withField(json[name] ?? {}, rest, value) } : json;
}

/** Undefined when there is none: Google's client sends `""` with a DELETE. */
function readBody(body: Buffer): unknown {
  const text = body.toString('utf8').trim();
  if (text === '' || text === '""') return undefined;
  try {
    return parseJsonBody(body);
  } catch (error) {
    const { message, cause } = error as Error;
    throw invalidPayload(cause instanceof SyntaxError ? String(cause) : message);
  }
}
