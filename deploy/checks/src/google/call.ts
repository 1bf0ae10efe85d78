/** A REST call to one of Google's APIs, its reply, and helpers for their JSON. */
import type { Json, JsonObject } from '../module.ts';

export type Call = Readonly<{
  /** The first label of the API's host name, such as `cloudtasks`. */
  api: string;
  method: string;
  /** The URL path, decoded and without the API version. */
  path: string;
  query: URLSearchParams;
  body: JsonObject;
  /** The content of an uploaded file. */
  upload?: Buffer;
  /** The origin at which the client reached the fake server. */
  origin: string;
}>;

export type Reply = readonly [status: number, body: JsonObject | readonly JsonObject[]];

export const failure = (code: number, status: string, message: string, details?: Json): Reply => [
  code,
  { error: { code, status, message, ...(details !== undefined && { details }) } },
];
export const notFound = (): Reply => failure(404, 'NOT_FOUND', 'Requested entity was not found.');
export const alreadyExists = (): Reply => failure(409, 'ALREADY_EXISTS', 'Resource already exists.');
export const invalid = (message: string): Reply => failure(400, 'INVALID_ARGUMENT', message);
export const failedPrecondition = (message: string): Reply => failure(400, 'FAILED_PRECONDITION', message);

export const objectOf = (value: Json | undefined): JsonObject => (value ?? {}) as JsonObject;
export const listOf = (value: Json | undefined): readonly JsonObject[] => (value ?? []) as JsonObject[];
export const stringOf = (value: Json | undefined): string => (typeof value === 'string' ? value : '');
export const lastPart = (path: string): string => path.slice(path.lastIndexOf('/') + 1);
/** The first `count` segments of a path. */
export const firstParts = (path: string, count: number): string => path.split('/').slice(0, count).join('/');

/** Matches the names of map fields. A map keeps its entries even if their values are empty. */
const MAP_FIELD =
  /^(labels|userLabels|annotations|attributes|headers|allocations|env(ironment)?Variables|labelExtractors)$/;

/** Google's JSON omits every field that has its type's default value: 0, false, "" or an empty list or map. */
export function withoutZeroValues(resource: JsonObject): JsonObject {
  const prune = (value: Json): Json => {
    if (Array.isArray(value)) return value.map(prune);
    return typeof value === 'object' && value !== null ? withoutZeroValues(objectOf(value)) : value;
  };
  return Object.fromEntries(
    Object.entries(resource).flatMap(([field, value]) => {
      const isMap = MAP_FIELD.test(field);
      const isZero = !value || ((isMap || Array.isArray(value)) && Object.keys(value).length === 0);
      return isZero ? [] : [[field, isMap ? value : prune(value)]];
    }),
  );
}

/** The field paths that a PATCH changes: its update mask, or all fields of the body if there is no mask. */
export function updateMask({ body, query }: Call): readonly string[] {
  const mask = query.get('updateMask') ?? stringOf(body['updateMask']);
  return (mask === '' ? Object.keys(body) : mask.split(',')).map((field) =>
    field.replaceAll(/_(\w)/g, (_, letter: string) => letter.toUpperCase()),
  );
}

/** Applies a PATCH. A field that is in the mask but not in the body becomes null. */
export function patched(resource: JsonObject, call: Call): JsonObject {
  const { body } = call;
  // Pub/Sub nests the resource in the request body, next to the update mask.
  const source = call.api === 'pubsub' ? objectOf(body['subscription'] ?? body['topic']) : body;
  const copy = (to: JsonObject, from: JsonObject, [field = '', ...rest]: readonly string[]): JsonObject =>
    rest.length > 0 && (field in to || field in from)
      ? { ...to, [field]: copy(objectOf(to[field]), objectOf(from[field]), rest) }
      : { ...to, [field]: from[field] ?? null };
  return updateMask(call).reduce((result, field) => copy(result, source, field.split('.')), resource);
}
