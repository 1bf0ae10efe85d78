/**
 * Validates Avro's JSON encoding (https://avro.apache.org/docs/1.11.1/specification/#json-encoding). A union value is
 * wrapped in an object keyed by its type name. Every record field is required, even if it has a default. Unknown fields
 * are ignored.
 *
 * `avsc` makes the final check. It would fill in missing fields, so this module checks for them first. The error
 * messages match those of the real Pub/Sub service if its wording is known.
 */
import type avsc from 'avsc';
import { checkJsonDepth } from '../../../../shared/src/input/index.ts';
import { type Json, findFirstViolation, isObject } from './json.ts';

/** Returns undefined if the JSON is a valid value of the type. */
export function jsonViolation(type: avsc.Type, data: Buffer): string | undefined {
  let value: unknown;
  const text = data.toString('utf8');
  try {
    checkJsonDepth(data, 'it');
    value = JSON.parse(text);
  } catch (error) {
    return `The message is not JSON: ${(error as Error).message}`;
  }
  const firstViolation = findViolation(type, value);
  if (firstViolation !== undefined) return firstViolation;
  try {
    type.fromString(text);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** avsc's type name for the custom 64-bit `long`. */
const LONG_TYPE_NAME = 'abstract:long';

function findViolation(type: avsc.Type, value: unknown): string | undefined {
  switch (type.typeName) {
    case 'record':
    case 'error':
      return isObject(value)
        ? recordViolation(type as avsc.types.RecordType, value)
        : typeMismatchMessage(value, 'object');
    case 'array': {
      const { itemsType } = type as avsc.types.ArrayType;
      return Array.isArray(value)
        ? findFirstViolation(value, (item) => findViolation(itemsType, item))
        : typeMismatchMessage(value, 'array');
    }
    case 'map': {
      const { valuesType } = type as avsc.types.MapType;
      return isObject(value)
        ? findFirstViolation(Object.values(value), (item) => findViolation(valuesType, item))
        : typeMismatchMessage(value, 'object');
    }
    case 'union:wrapped':
      return unionViolation(type as avsc.types.WrappedUnionType, value);
    case 'enum':
      return enumViolation(type as avsc.types.EnumType, value);
    case 'int':
    case LONG_TYPE_NAME:
      return Number.isInteger(value) ? undefined : typeMismatchMessage(value, 'number_integer');
    case 'float':
    case 'double':
      return typeof value === 'number' ? undefined : typeMismatchMessage(value, 'number_float');
    case 'boolean':
      return typeof value === 'boolean' ? undefined : typeMismatchMessage(value, 'boolean');
    case 'null':
      return value === null ? undefined : typeMismatchMessage(value, 'null');
    default:
      return typeof value === 'string' ? undefined : typeMismatchMessage(value, 'string');
  }
}

const recordViolation = ({ fields }: avsc.types.RecordType, value: Json): string | undefined =>
  findFirstViolation(fields, ({ name, type }) =>
    Object.hasOwn(value, name)
      ? findViolation(type, value[name])
      : `Field was not found in JSON object: ${name}`,
  );

function unionViolation(union: avsc.types.WrappedUnionType, value: unknown): string | undefined {
  const branches = union.types;
  if (value === null && branches.some(({ typeName }) => typeName === 'null')) return undefined;
  const [name, ...extraKeys] = isObject(value) ? Object.keys(value) : [];
  if (!isObject(value) || name === undefined || extraKeys.length > 0)
    return typeMismatchMessage(value, 'object');
  const branch = branches.find(({ branchName }) => branchName === name);
  return branch === undefined ? `Union has no type ${name}` : findViolation(branch, value[name]);
}

function enumViolation({ symbols, name = '' }: avsc.types.EnumType, value: unknown): string | undefined {
  if (typeof value !== 'string') return typeMismatchMessage(value, 'string');
  return symbols.includes(value) ? undefined : `Invalid enum index without default value: ${name}`;
}

const typeMismatchMessage = (value: unknown, expected: string): string =>
  `JSON object with type ${jsonTypeOf(value)} does not match schema which expected ${expected}`;

function jsonTypeOf(value: unknown): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'array';
  if (typeof value === 'number') return Number.isInteger(value) ? 'number_integer' : 'number_float';
  return typeof value;
}
