/**
 * Parses field paths such as `a.b` and `` a.`x.y` ``, and uses them to read and change nested fields. Fields are
 * immutable, so a change copies the maps along the path and shares the rest.
 */
import { invalidArgument } from '../../edge/status.ts';
import { type Fields, fieldsOf, type Value } from './values.ts';

export type FieldPath = readonly string[];

/** The field path that refers to the document's name in a filter, order or projection. */
export const NAME_FIELD = '__name__';

/** The maximum size of a path, including its periods (https://cloud.google.com/firestore/quotas). */
const MAX_PATH_BYTES = 1_500;

const SIMPLE_SEGMENT = /[A-Za-z_][A-Za-z0-9_]*/y;
const QUOTED_SEGMENT = /`((?:[^`\\]|\\[^])+)`/y;

/** Throws INVALID_ARGUMENT for a path that is not well formed. */
export function parseFieldPath(text: string): FieldPath {
  const segments: string[] = [];
  let position = 0;
  for (;;) {
    const pattern = text[position] === '`' ? QUOTED_SEGMENT : SIMPLE_SEGMENT;
    pattern.lastIndex = position;
    const match = pattern.exec(text);
    if (match === null) throw invalidArgument(`"${text}" is not a field path: see position ${position}`);
    segments.push(match[1] === undefined ? match[0] : match[1].replace(/\\([^])/g, '$1'));
    position += match[0].length;
    if (position === text.length) return checkPathLength(segments);
    if (text[position] !== '.')
      throw invalidArgument(`"${text}" is not a field path: see position ${position}`);
    position += 1;
  }
}

function checkPathLength(path: FieldPath): FieldPath {
  if (Buffer.byteLength(path.join('.')) <= MAX_PATH_BYTES) return path;
  throw invalidArgument(`a field path is longer than ${MAX_PATH_BYTES} bytes`);
}

export const isName = (path: FieldPath): boolean => path.length === 1 && path[0] === NAME_FIELD;

/** Returns the canonical form of a path, for use in map keys and sorting. */
export const formatFieldPath = (path: FieldPath): string =>
  path
    .map((segment) =>
      /^[A-Za-z_][A-Za-z0-9_]*$/.test(segment) ? segment : `\`${segment.replace(/[`\\]/g, '\\$&')}\``,
    )
    .join('.');

export function getField(fields: Fields, path: FieldPath): Value | undefined {
  let currentMap: Fields | undefined = fields;
  let value: Value | undefined;
  for (const segment of path) {
    value = currentMap?.[segment];
    if (value === undefined) return undefined;
    currentMap = value.valueType === 'mapValue' ? value.mapValue.fields : undefined;
  }
  return value;
}

/**
 * Sets a field, or deletes it if `value` is undefined. Setting a nested field replaces any non-map value on its path
 * with a map.
 */
export function setField(fields: Fields, path: FieldPath, value: Value | undefined): Fields {
  const [firstSegment, ...remainingPath] = path;
  if (firstSegment === undefined) return fields;
  const currentValue = fields[firstSegment];
  if (remainingPath.length === 0) return withField(fields, firstSegment, value);
  const nestedFields = currentValue?.valueType === 'mapValue' ? currentValue.mapValue.fields : undefined;
  if (nestedFields === undefined && value === undefined) return fields;
  const updatedFields = setField(nestedFields ?? fieldsOf([]), remainingPath, value);
  return withField(fields, firstSegment, { valueType: 'mapValue', mapValue: { fields: updatedFields } });
}

/** Returns only the fields in the mask. */
export function projectFields(fields: Fields, mask: readonly FieldPath[]): Fields {
  let projectedFields = fieldsOf([]);
  for (const path of mask) {
    const value = getField(fields, path);
    if (value !== undefined) projectedFields = setField(projectedFields, path, value);
  }
  return projectedFields;
}

function withField(fields: Fields, name: string, value: Value | undefined): Fields {
  const copy: Record<string, Value> = Object.assign(fieldsOf([]), fields);
  if (value === undefined) delete copy[name];
  else copy[name] = value;
  return copy;
}
