/**
 * Field transforms, which the server computes from a field's current value. Each transform produces the new value and
 * the result to return to the writer. Unknown transforms are rejected.
 */
import { invalidArgument } from '../edge/status.ts';
import { type FieldPath, formatFieldPath, getField, parseFieldPath, setField } from './field-path.ts';
import { compareNumbers, equalValues, numberOf } from './order.ts';
import type { WireTimestamp } from './time.ts';
import {
  arrayOf,
  checkFieldName,
  checkValue,
  type Fields,
  NULL,
  type Value,
  type WireValue,
} from './values.ts';

export type WireTransform = Readonly<{
  fieldPath: string;
  transformType?: string;
  setToServerValue?: string | number;
  increment?: WireValue;
  maximum?: WireValue;
  minimum?: WireValue;
  appendMissingElements?: Readonly<{ values: readonly WireValue[] }>;
  removeAllFromArray?: Readonly<{ values: readonly WireValue[] }>;
}>;

export type Transform = Readonly<{
  path: FieldPath;
  /** `result` is the value to report in the write's response, if it differs from the new value. */
  apply(current: Value | undefined, now: WireTimestamp): Readonly<{ value: Value; result?: Value }>;
}>;

const MAX_INT64 = 2n ** 63n - 1n;
const MIN_INT64 = -(2n ** 63n);

/**
 * Parses the transforms of one write. Throws INVALID_ARGUMENT for an unknown transform or an operand of the wrong type.
 * Like Google's emulator, it also rejects transforms of both a field and one of its nested fields.
 */
export function parseTransforms(wire: readonly WireTransform[]): readonly Transform[] {
  const transforms = wire.map(parseTransform);
  const paths = new Set(transforms.map(({ path }) => formatFieldPath(path)));
  for (const { path } of transforms) {
    const ancestorPath = path
      .map((_, i) => formatFieldPath(path.slice(0, i)))
      .find((each) => paths.has(each));
    if (ancestorPath !== undefined)
      throw invalidArgument(`one write may not transform both ${ancestorPath} and ${formatFieldPath(path)}`);
  }
  return transforms;
}

function parseTransform(wire: WireTransform): Transform {
  const path = parseFieldPath(wire.fieldPath);
  for (const segment of path) checkFieldName(segment, wire.fieldPath);
  return { path, apply: parseOperation(wire, path) };
}

/** Applies the transforms in order. Returns the new fields and one result per transform. */
export function applyTransforms(
  fields: Fields,
  transforms: readonly Transform[],
  now: WireTimestamp,
): Readonly<{ fields: Fields; results: readonly Value[] }> {
  let updatedFields = fields;
  const results = transforms.map(({ path, apply }) => {
    const { value, result } = apply(getField(updatedFields, path), now);
    updatedFields = setField(updatedFields, path, value);
    return result ?? value;
  });
  return { fields: updatedFields, results };
}

function parseOperation(wire: WireTransform, path: FieldPath): Transform['apply'] {
  const location = formatFieldPath(path);
  switch (wire.transformType) {
    case 'setToServerValue':
      if (wire.setToServerValue !== 'REQUEST_TIME') {
        throw invalidArgument(`${location}: the server value ${wire.setToServerValue} is not known`);
      }
      return (_, now) => ({ value: { valueType: 'timestampValue', timestampValue: now } });
    case 'increment': {
      const operand = checkNumber(wire.increment, location);
      return (current) => ({ value: isNumber(current) ? add(current, operand) : operand });
    }
    case 'maximum':
    case 'minimum': {
      const sign = wire.transformType === 'maximum' ? 1 : -1;
      const operand = checkNumber(wire[wire.transformType], location);
      return (current) => ({ value: isNumber(current) ? maxOrMin(current, operand, sign) : operand });
    }
    case 'appendMissingElements': {
      const elements = checkElements(wire.appendMissingElements, location, path.length);
      return (current) => ({ value: appendMissingElements(elementsOf(current), elements), result: NULL });
    }
    case 'removeAllFromArray': {
      const elements = checkElements(wire.removeAllFromArray, location, path.length);
      const isRemoved = (value: Value): boolean => elements.some((element) => equalValues(element, value));
      return (current) => ({
        value: arrayOf(elementsOf(current).filter((value) => !isRemoved(value))),
        result: NULL,
      });
    }
    case undefined:
    default:
      throw invalidArgument(`${location}: the transform ${wire.transformType ?? '(not set)'} is not known`);
  }
}

const isNumber = (value: Value | undefined): value is Value =>
  value?.valueType === 'integerValue' || value?.valueType === 'doubleValue';

function checkNumber(wire: WireValue, location: string): Value {
  const value = checkValue(wire, location);
  if (!isNumber(value)) throw invalidArgument(`${location}: the operand must be an integer or a double`);
  return value;
}

function checkElements(
  wire: WireTransform['appendMissingElements'],
  location: string,
  depth: number,
): readonly Value[] {
  const value = checkValue({ valueType: 'arrayValue', arrayValue: wire } as WireValue, location, depth);
  return elementsOf(value);
}

const elementsOf = (value: Value | undefined): readonly Value[] =>
  value?.valueType === 'arrayValue' ? value.arrayValue.values : [];

function appendMissingElements(current: readonly Value[], elements: readonly Value[]): Value {
  const values = [...current];
  for (const element of elements) {
    if (!values.some((value) => equalValues(value, element))) values.push(element);
  }
  return arrayOf(values);
}

/** Integer sums saturate at the 64-bit limits. If either value is a double, the sum is a double. */
function add(current: Value, operand: Value): Value {
  if (current.valueType === 'integerValue' && operand.valueType === 'integerValue') {
    const sum = BigInt(current.integerValue) + BigInt(operand.integerValue);
    const bounded = sum > MAX_INT64 ? MAX_INT64 : sum < MIN_INT64 ? MIN_INT64 : sum;
    return { valueType: 'integerValue', integerValue: String(bounded) };
  }
  const doubleValue = Number(numberOf(current)) + Number(numberOf(operand));
  return { valueType: 'doubleValue', doubleValue };
}

/**
 * Returns the maximum (`sign` is 1) or minimum (`sign` is -1). A tie keeps the stored value, and NaN wins in both
 * cases.
 */
function maxOrMin(current: Value, operand: Value, sign: 1 | -1): Value {
  const x = numberOf(current);
  const y = numberOf(operand);
  if (Number.isNaN(x)) return current;
  if (Number.isNaN(y)) return operand;
  return compareNumbers(y, x) * sign > 0 ? operand : current;
}
