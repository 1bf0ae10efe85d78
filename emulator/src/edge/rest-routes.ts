/** Routes an HTTP request to an RPC, using the protos' `google.api.http` annotations. */
import { camelCase } from './proto-json.ts';
import type { Definition, HttpRule, Rpc } from './protos.ts';

export type Route = Readonly<{
  name: string;
  rpc: Rpc;
  /** The request fields that the path sets, with their values still URL-encoded. */
  bound: readonly (readonly [path: string, value: string])[];
  body: HttpRule['body'];
}>;

const PATH_VARIABLE_PATTERN = /\{([a-z_.]+)(?:=([^}]+))?\}/g;

/** Pub/Sub also accepts GET for IAM policies. That binding is in its service configuration, not in a proto. */
const EXTRA_BINDINGS: Readonly<Record<string, HttpRule>> = {
  '/google.iam.v1.IAMPolicy/GetIamPolicy': {
    verb: 'GET',
    template: '/v1/{resource=**}:getIamPolicy',
    body: undefined,
  },
};

/** Returns the field paths in a template, such as `queue.name`. */
export const variablesOf = (template: string): readonly string[] =>
  [...template.matchAll(PATH_VARIABLE_PATTERN)].map(([, field = '']) => camelCase(field));

/** Returns a router, which returns undefined if no method matches. Client-streaming methods have no REST route. */
export function createRouter(definition: Definition): (method: string, path: string) => Route | undefined {
  const routes = Object.entries(definition)
    .filter(([, rpc]) => !rpc.requestStream)
    .flatMap(([name, rpc]) =>
      rpc.http
        .concat(EXTRA_BINDINGS[rpc.path] ?? [])
        .map((rule) => ({ name, rpc, ...rule, pattern: patternOf(rule.template) })),
    )
    // Tries routes with a custom verb first. Otherwise `…/a:listRevisions` would match a plain route, as a resource
    // named `a:listRevisions`.
    .toSorted((a, b) => Number(b.template.includes(':')) - Number(a.template.includes(':')));
  return (method, path) => {
    for (const { verb, pattern, template, ...route } of routes) {
      const pathMatch = verb === method ? pattern.exec(path) : null;
      if (pathMatch === null) continue;
      return {
        ...route,
        bound: variablesOf(template).map((field, i) => [field, pathMatch[i + 1] ?? '']),
      };
    }
    return undefined;
  };
}

/**
 * The regular expression for each path wildcard. The first two match only pairs of segments, which distinguishes
 * Firestore's document paths from its collection paths.
 */
const WILDCARD_PATTERNS: Readonly<Record<string, string>> = {
  '/*/**': '(?:/[^/]+/[^/]+)+',
  '/**': '(?:/[^/]+/[^/]+)*',
  '**': '.+',
  '*': '[^/]+',
};

function patternOf(template: string): RegExp {
  const groupedTemplate = template.replace(
    PATH_VARIABLE_PATTERN,
    (_all, _field, segments?: string) => `(${segments ?? '*'})`,
  );
  return new RegExp(
    `^${groupedTemplate.replace(/\/\*\/\*\*|\/?\*\*|\*/g, (wildcard) => WILDCARD_PATTERNS[wildcard] ?? '')}$`,
  );
}
