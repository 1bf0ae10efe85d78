/** Converts a seed's document to the Firestore write that creates or replaces it. */
import { readTimestamp } from '../edge/json-times.ts';
import { type NamedItem, SeedError } from './seed-parts.ts';

/** The fields of Google's Value type that a seed can write explicitly, because plain JSON cannot express them. */
const TYPED_VALUE_FIELDS = [
  'timestampValue',
  'bytesValue',
  'referenceValue',
  'geoPointValue',
  'integerValue',
  'doubleValue',
];

/**
 * Builds the `Commit` request for a document. Its name is either a path within the database or a full resource name.
 */
export function toCommitRequest({ name, options }: NamedItem, project: string, location: string): object {
  const fullName = name.startsWith('projects/')
    ? name
    : `projects/${project}/databases/(default)/documents/${name}`;
  const database = fullName.split('/').slice(0, 4).join('/');
  return { database, writes: [{ update: { name: fullName, fields: toFirestoreFields(options, location) } }] };
}

const toFirestoreFields = (fields: object, location: string): object =>
  Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [name, toFirestoreValue(value, `${location}.${name}`)]),
  );

function toFirestoreValue(value: unknown, location: string): object {
  if (value === null || value === undefined) return { nullValue: 'NULL_VALUE' };
  if (typeof value === 'boolean') return { booleanValue: value };
  if (typeof value === 'string') return { stringValue: value };
  if (typeof value === 'number') {
    return Number.isSafeInteger(value) ? { integerValue: String(value) } : { doubleValue: value };
  }
  if (Array.isArray(value)) {
    return {
      arrayValue: { values: value.map((item, index) => toFirestoreValue(item, `${location}.${index}`)) },
    };
  }
  if (typeof value !== 'object') throw new SeedError(location, `Firestore cannot store a ${typeof value}.`);
  const [firstEntry, ...otherEntries] = Object.entries(value);
  if (firstEntry !== undefined && otherEntries.length === 0 && TYPED_VALUE_FIELDS.includes(firstEntry[0]))
    return toTypedValue(firstEntry[0], firstEntry[1], location);
  return { mapValue: { fields: toFirestoreFields(value, location) } };
}

function toTypedValue(type: string, value: unknown, location: string): object {
  const parsedValue = parseTypedValue(type, value);
  if (parsedValue !== undefined) return { [type]: parsedValue };
  throw new SeedError(location, `${JSON.stringify(value)} is not a valid ${type}.`);
}

function parseTypedValue(type: string, value: unknown): unknown {
  switch (type) {
    case 'timestampValue':
      return typeof value === 'string' ? readTimestamp(value) : undefined;
    case 'bytesValue':
      // Validate the text first, because `Buffer.from` silently skips characters that are not base64.
      return typeof value === 'string' && /^[\w\s+/-]*={0,2}$/.test(value.trimEnd())
        ? Buffer.from(value, 'base64')
        : undefined;
    case 'referenceValue':
      return typeof value === 'string' ? value : undefined;
    case 'integerValue':
      return /^-?\d{1,19}$/.test(String(value)) ? String(value) : undefined;
    case 'doubleValue':
      return typeof value === 'number' ? value : undefined;
    default:
      return typeof value === 'object' && value !== null ? value : undefined;
  }
}
