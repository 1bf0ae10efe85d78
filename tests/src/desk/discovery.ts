/**
 * Validates a request and its response against Google's discovery document for the API:
 * https://developers.google.com/discovery/v1/reference/apis. This shows that the names, types and enum values exist,
 * but not that the service would return them.
 *
 * `DISCOVERY_DOCUMENTS` is a folder of `API.VERSION.json` files. Google's Python client includes such a folder, and
 * `.ci/run` installs it.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

type ByName<Value> = Readonly<Record<string, Value>>;
type Schema = Readonly<{
  $ref?: string;
  type?: string;
  format?: string;
  enum?: readonly unknown[];
  items?: Schema;
  additionalProperties?: Schema;
  properties?: ByName<Schema>;
}>;
type Method = Readonly<{
  id: string;
  httpMethod: string;
  flatPath: string;
  parameters: ByName<Schema>;
  request?: Schema;
  response: Schema;
}>;
type Resource = Readonly<{ methods?: ByName<Method>; resources?: ByName<Resource> }>;
type Api = Resource & Readonly<{ schemas: ByName<Schema> }>;

export type Exchange = Readonly<{ method: string; url: string; body?: string; answer: object }>;

const folder = process.env['DISCOVERY_DOCUMENTS'] ?? '';
export const NO_DOCUMENTS = folder === '' && 'DISCOVERY_DOCUMENTS is not set';
const apis = new Map<string, Api>();

/**
 * Asserts that a request and its response match the API's discovery document. Returns the ID of the API method, such as
 * `pubsub.projects.subscriptions.get`.
 */
export function assertDescribed({ method, url, body, answer }: Exchange): string {
  const { hostname, pathname, searchParams } = new URL(url);
  const file = `${hostname.split('.')[0]}.${pathname.split('/')[1]}.json`;
  const api = apis.get(file) ?? (JSON.parse(readFileSync(join(folder, file), 'utf8')) as Api);
  apis.set(file, api);
  const found = methodsOf(api).find(
    ({ httpMethod, flatPath }) =>
      httpMethod === method && new RegExp(`^/${flatPath.replaceAll(/\{\w+\}/g, '[^/:]+')}$`).test(pathname),
  );
  assert.ok(found, `${file} has no method ${method} ${pathname}`);
  for (const [name, value] of searchParams)
    assertFits(api, found.parameters[name], value, `${found.id}?${name}`);
  if (body !== undefined) assertFits(api, found.request, JSON.parse(body), `the request of ${found.id}`);
  assertFits(api, found.response, answer, found.id);
  return found.id;
}

const methodsOf = ({ methods = {}, resources = {} }: Resource): readonly Method[] => [
  ...Object.values(methods),
  ...Object.values(resources).flatMap(methodsOf),
];

const FORMATS: ByName<RegExp> = {
  'google-duration': /^\d+(\.\d+)?s$/,
  'google-datetime': /^[\d-]{10}T[\d:.]+Z$/,
  int64: /^-?\d+$/,
};

function assertFits(api: Api, given: Schema | undefined, value: unknown, path: string): void {
  const schema = given?.$ref === undefined ? given : api.schemas[given.$ref];
  assert.ok(schema, `${path} is not described`);
  const type = Array.isArray(value) ? 'array' : typeof value;
  assert.equal(type, schema.type?.replace('integer', 'number'), `${path} is no ${schema.type}`);
  if (typeof value === 'string') {
    const isValid = schema.enum?.includes(value) ?? FORMATS[schema.format ?? '']?.test(value) ?? true;
    assert.ok(isValid, `${path} cannot be ${value}`);
  } else if (typeof value === 'object') {
    for (const [name, part] of Object.entries(value ?? {}))
      assertFits(
        api,
        schema.items ?? schema.additionalProperties ?? schema.properties?.[name],
        part,
        `${path}.${name}`,
      );
  }
}
