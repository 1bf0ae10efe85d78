/**
 * Validates the JSON encoding of a Protocol Buffers message (https://protobuf.dev/programming-guides/json) against
 * `protobufjs` descriptors. A field may use its declared name or lower camel case, and null means absent. Like Google's
 * parsers, it rejects unknown fields.
 */
import protobuf from 'protobufjs';
import { checkJsonDepth } from '../../../../shared/src/input/index.ts';
import { findFirstViolation, isObject } from './json.ts';

export function jsonViolation(type: protobuf.Type, data: Buffer): string | undefined {
  let value: unknown;
  try {
    checkJsonDepth(data, 'it');
    value = JSON.parse(data.toString('utf8'));
  } catch (error) {
    return `The message is not JSON: ${(error as Error).message}`;
  }
  return messageViolation(type, value, type.name);
}

function messageViolation(type: protobuf.Type, value: unknown, fieldPath: string): string | undefined {
  if (!isObject(value)) return typeMismatchMessage(fieldPath, 'an object');
  const seenFields = new Set<protobuf.Field>();
  const seenOneofs = new Set<protobuf.OneOf>();
  for (const [name, item] of Object.entries(value)) {
    const field = type.fieldsArray.find((each) => jsonNamesOf(each).includes(name))?.resolve();
    if (field === undefined) return `${type.name} has no field ${name}`;
    if (seenFields.has(field)) return `${type.name} has the field ${name} twice`;
    seenFields.add(field);
    if (item === null && field.required) return `${type.name} misses the required field ${field.name}`;
    if (item === null) continue;
    const { partOf } = field;
    if (partOf && seenOneofs.has(partOf)) return `${type.name} has two fields of ${partOf.name}`;
    if (partOf) seenOneofs.add(partOf);
    const violation = fieldViolation(field, item, `${fieldPath}.${name}`);
    if (violation !== undefined) return violation;
  }
  const missingField = type.fieldsArray.find((field) => field.required && !seenFields.has(field));
  return missingField && `${type.name} misses the required field ${missingField.name}`;
}

/**
 * Returns the field's accepted JSON names. protoc removes every underscore, but `protobufjs` would keep the underscore
 * in `line_1`.
 */
const jsonNamesOf = ({ name, options }: protobuf.Field): readonly unknown[] => [
  name,
  options?.['json_name'] ?? name.replace(/_+(.?)/g, (_, next: string) => next.toUpperCase()),
];

function fieldViolation(field: protobuf.Field, value: unknown, fieldPath: string): string | undefined {
  if (field instanceof protobuf.MapField) {
    if (!isObject(value)) return typeMismatchMessage(fieldPath, 'an object');
    return findFirstViolation(Object.entries(value), ([key, item]) =>
      isValidMapKey(field.keyType, key)
        ? valueViolation(field, item, `${fieldPath}.${key}`)
        : typeMismatchMessage(`${fieldPath}.${key}`, field.keyType),
    );
  }
  if (!field.repeated) return valueViolation(field, value, fieldPath);
  return Array.isArray(value)
    ? findFirstViolation(value.entries(), ([index, item]) =>
        valueViolation(field, item as unknown, `${fieldPath}[${index}]`),
      )
    : typeMismatchMessage(fieldPath, 'an array');
}

function valueViolation(
  { type, resolvedType }: protobuf.Field,
  value: unknown,
  fieldPath: string,
): string | undefined {
  if (resolvedType instanceof protobuf.Type) return messageViolation(resolvedType, value, fieldPath);
  if (resolvedType instanceof protobuf.Enum) {
    const { values } = resolvedType;
    const isValidEnumValue =
      typeof value === 'string'
        ? Object.hasOwn(values, value)
        : isIntegerInRange(value, -(2n ** 31n), 2n ** 31n);
    return isValidEnumValue ? undefined : typeMismatchMessage(fieldPath, `a value of ${resolvedType.name}`);
  }
  return isValidScalar(type, value) ? undefined : typeMismatchMessage(fieldPath, type);
}

const INTEGER_RANGES: Readonly<Record<string, readonly [min: bigint, above: bigint]>> = {
  ...rangeByType(['int32', 'sint32', 'sfixed32'], -(2n ** 31n), 2n ** 31n),
  ...rangeByType(['uint32', 'fixed32'], 0n, 2n ** 32n),
  ...rangeByType(['int64', 'sint64', 'sfixed64'], -(2n ** 63n), 2n ** 63n),
  ...rangeByType(['uint64', 'fixed64'], 0n, 2n ** 64n),
};

function rangeByType(types: readonly string[], min: bigint, maxExclusive: bigint) {
  return Object.fromEntries(types.map((type) => [type, [min, maxExclusive] as const]));
}

function isValidScalar(type: string, value: unknown): boolean {
  const range = INTEGER_RANGES[type];
  if (range !== undefined) return isIntegerInRange(value, ...range);
  if (type === 'float' || type === 'double') return isFloat(value);
  if (type === 'bool') return typeof value === 'boolean';
  if (typeof value !== 'string') return false;
  return type === 'string' || /^[A-Za-z0-9+/_-]*={0,2}$/.test(value);
}

/** Whether the value is an integer that is at least `min` and less than `maxExclusive`. */
function isIntegerInRange(value: unknown, min: bigint, maxExclusive: bigint): boolean {
  const isDigits = typeof value === 'string' && /^-?\d+$/.test(value);
  if (!isDigits && !Number.isInteger(value)) return false;
  const integer = BigInt(value as string | number);
  return integer >= min && integer < maxExclusive;
}

function isFloat(value: unknown): boolean {
  if (typeof value === 'number') return true;
  if (typeof value !== 'string') return false;
  return /^(?:NaN|-?Infinity|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?)$/.test(value);
}

function isValidMapKey(type: string, key: string): boolean {
  if (type === 'bool') return key === 'true' || key === 'false';
  return type === 'string' || isValidScalar(type, key);
}

const typeMismatchMessage = (fieldPath: string, expected: string): string =>
  `${fieldPath} is not ${expected}`;
