/**
 * Parses a new task's HTTP or App Engine request and fills in the defaults. Throws INVALID_ARGUMENT for input that the
 * real service rejects, and UNIMPLEMENTED for unsupported features.
 */
import { invalidArgument, StatusError, unimplemented } from '../edge/status.ts';
import { status } from '@grpc/grpc-js';
import { storedHeaders, type Headers } from './headers.ts';
import type { AppEngineRequestMessage, HttpRequestMessage, Routing, TaskMessage } from './messages.ts';
import { validateOidcToken, type OidcToken } from './oidc.ts';

type TargetBase = Readonly<{ method: string; headers: Headers; body: Buffer }>;
type HttpTarget = TargetBase & Readonly<{ kind: 'http'; url: string; oidc: OidcToken | undefined }>;
export type AppEngineTarget = TargetBase &
  Readonly<{
    kind: 'appEngine';
    relativeUri: string;
    /** The queue's routing override if it has one, otherwise the task's routing. */
    routing: Routing;
    /** The routing in the original request. */
    ownRouting: Routing;
  }>;
export type Target = HttpTarget | AppEngineTarget;

/** API reference: HttpRequest.url (after encoding) and AppEngineHttpRequest.relative_uri. */
const MAX_URI_CHARACTERS = 2083;

const HTTP_METHODS = new Set(['POST', 'GET', 'HEAD', 'PUT', 'DELETE', 'PATCH', 'OPTIONS']);
/** The methods that allow a body, for each target type (API reference, `body`). */
const HTTP_BODY_METHODS = new Set(['POST', 'PUT', 'PATCH']);
const APP_ENGINE_BODY_METHODS = new Set(['POST', 'PUT']);

export type TargetRules = Readonly<{
  /** Whether an App Engine application is configured. */
  appEngine: boolean;
  /** Whether a key for signing OIDC tokens is configured. */
  oidcTokens: boolean;
  /** The queue's app_engine_routing_override. */
  routingOverride: Routing | undefined;
}>;

export function parseTarget(task: TaskMessage, rules: TargetRules): Target {
  if (task.httpRequest != null) return parseHttp(task.httpRequest, rules);
  if (task.appEngineHttpRequest != null) return parseAppEngine(task.appEngineHttpRequest, rules);
  throw invalidArgument('The task needs a target: set httpRequest or appEngineHttpRequest.');
}

function parseHttp(request: HttpRequestMessage, rules: TargetRules): HttpTarget {
  const oidc = parseAuthorization(request, rules);
  const method = parseHttpMethod(request.httpMethod);
  checkBody(method, request.body, HTTP_BODY_METHODS);
  return {
    kind: 'http',
    url: validateUrl(request.url),
    method,
    headers: storedHeaders('http', request.headers, request.body.length),
    body: request.body,
    oidc,
  };
}

function parseAuthorization(request: HttpRequestMessage, rules: TargetRules): OidcToken | undefined {
  if (request.authorizationHeader === 'oauthToken') {
    throw unimplemented(
      'HttpRequest.oauthToken: only Google can issue an access token to its APIs. Leave it out, or use oidcToken.',
    );
  }
  if (request.oidcToken == null) return undefined;
  if (rules.oidcTokens) return validateOidcToken(request.oidcToken);
  throw unimplemented(
    'HttpRequest.oidcToken: this server was started without an identity and does not sign tokens. Leave it out, or use an App Engine target.',
  );
}

function validateUrl(url: string): string {
  if (url === '') throw invalidArgument('HttpRequest.url is required.');
  if (!/^https?:\/\//.test(url)) {
    throw invalidArgument("HttpTarget.url must start with 'http://' or 'https://'.");
  }
  const parsedUrl = URL.parse(url);
  if (parsedUrl === null) throw invalidArgument(`HttpRequest.url ${JSON.stringify(url)} is not a valid URL.`);
  if (parsedUrl.username !== '' || parsedUrl.password !== '') {
    throw unimplemented('HttpRequest.url with a user name or password: put it into an Authorization header.');
  }
  if (parsedUrl.href.length > MAX_URI_CHARACTERS) {
    throw invalidArgument(
      `HttpRequest.url has ${parsedUrl.href.length} characters after encoding: at most ${MAX_URI_CHARACTERS} are accepted.`,
    );
  }
  return url;
}

function parseAppEngine(request: AppEngineRequestMessage, rules: TargetRules): AppEngineTarget {
  if (!rules.appEngine) {
    throw new StatusError(
      status.FAILED_PRECONDITION,
      'AppEngineHttpRequest: this server was started without an App Engine application.',
    );
  }
  const method = parseHttpMethod(request.httpMethod);
  checkBody(method, request.body, APP_ENGINE_BODY_METHODS);
  const ownRouting = withRoutingDefaults(request.appEngineRouting);
  return {
    kind: 'appEngine',
    relativeUri: validateRelativeUri(request.relativeUri),
    method,
    headers: storedHeaders('appEngine', request.headers, request.body.length),
    body: request.body,
    routing: withRoutingDefaults(rules.routingOverride ?? ownRouting),
    ownRouting,
  };
}

/**
 * Applies a queue's new routing override to a target. The override applies "no matter what the setting is for the
 * task-level routing" (API reference, Queue.app_engine_routing_override).
 */
export function applyRoutingOverride(target: Target, override: Routing | undefined): Target {
  return target.kind === 'http'
    ? target
    : { ...target, routing: withRoutingDefaults(override ?? target.ownRouting) };
}

const withRoutingDefaults = (routing: Partial<Routing> | null | undefined): Routing => ({
  service: routing?.service ?? '',
  version: routing?.version ?? '',
  instance: routing?.instance ?? '',
});

function validateRelativeUri(uri: string): string {
  if (uri === '') return '/';
  if (!uri.startsWith('/')) {
    throw invalidArgument(`AppEngineHttpRequest.relativeUri ${JSON.stringify(uri)} must begin with "/".`);
  }
  if (!/^[^\s\p{Cc}]+$/u.test(uri)) {
    throw invalidArgument(
      `AppEngineHttpRequest.relativeUri ${JSON.stringify(uri)} must not contain spaces or control characters.`,
    );
  }
  if (uri.length > MAX_URI_CHARACTERS) {
    throw invalidArgument(
      `AppEngineHttpRequest.relativeUri has ${uri.length} characters: at most ${MAX_URI_CHARACTERS} are accepted.`,
    );
  }
  return uri;
}

function parseHttpMethod(method: string): string {
  if (method === 'HTTP_METHOD_UNSPECIFIED') return 'POST';
  if (HTTP_METHODS.has(method)) return method;
  throw invalidArgument(
    `The HTTP method ${JSON.stringify(method)} is not one of ${[...HTTP_METHODS].join(', ')}.`,
  );
}

function checkBody(method: string, body: Buffer, allowedMethods: ReadonlySet<string>): void {
  if (body.length === 0 || allowedMethods.has(method)) return;
  throw invalidArgument(
    `A body is allowed with the HTTP methods ${[...allowedMethods].join(', ')} only, not with ${method}.`,
  );
}
