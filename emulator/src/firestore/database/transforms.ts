/**
 * Field transforms, which the server computes from a field's current value. Each transform produces the new value and
 * the result to return to the writer. Unknown transforms are rejected.
 */
import { invalidArgument } from '../../edge/status.ts';
import { type FieldPath, formatFieldPath, getField, parseFieldPath, setField } from '../values/field-path.ts';
import { compareNumbers, equalValues, numberOf } from '../values/order.ts';
import type { WireTimestamp } from '../values/time.ts';
import {
  arrayOf,
  checkFieldName,
  checkValue,
  type Fields,
  NULL,
  type Value,
  type WireValue,
} from '../values/values.ts';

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
  apply(currentValue: Value | undefined, now: WireTimestamp): Readonly<{ value: Value; result?: Value }>;
}>;

const MAX_INT64 = 2n ** 63n - 1n;
const MIN_INT64 = -(2n ** 63n);

/**
 * Parses the transforms of one write. Throws INVALID_ARGUMENT for an unknown transform or an operand of the wrong type.
 * Like Google's emulator, it also rejects transforms of both a field and one of its nested fields.
 */
export function parseTransforms(wireTransforms: readonly WireTransform[]): readonly Transform[] {
  const transforms = wireTransforms.map(parseTransform);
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

function parseTransform(wireTransform: WireTransform): Transform {
  const path = parseFieldPath(wireTransform.fieldPath);
  for (const segment of path) checkFieldName(segment, wireTransform.fieldPath);
  return { path, apply: parseOperation(wireTransform, path) };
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

function parseOperation(wireTransform: WireTransform, path: FieldPath): Transform['apply'] {
  const location = formatFieldPath(path);
  switch (wireTransform.transformType) {
    case 'setToServerValue':
      if (wireTransform.setToServerValue !== 'REQUEST_TIME') {
        throw invalidArgument(`${location}: the server value ${wireTransform.setToServerValue} is not known`);
      }
      return (_, now) => ({ value: { valueType: 'timestampValue', timestampValue: now } });
    case 'increment': {
      const operand = checkNumber(wireTransform.increment, location);
      return (currentValue) => ({
        value: isNumber(currentValue) ? addNumbers(currentValue, operand) : operand,
      });
    }
    case 'maximum':
    case 'minimum': {
      const sign = wireTransform.transformType === 'maximum' ? 1 : -1;
      const operand = checkNumber(wireTransform[wireTransform.transformType], location);
      return (currentValue) => ({
        value: isNumber(currentValue) ? maxOrMin(currentValue, operand, sign) : operand,
      });
    }
    case 'appendMissingElements': {
      const elements = checkElements(wireTransform.appendMissingElements, location, path.length);
      return (currentValue) => ({
        value: appendMissingElements(elementsOf(currentValue), elements),
        result: NULL,
      });
    }
    case 'removeAllFromArray': {
      const elements = checkElements(wireTransform.removeAllFromArray, location, path.length);
      const isRemoved = (value: Value): boolean => elements.some((element) => equalValues(element, value));
      return (currentValue) => ({
        value: arrayOf(elementsOf(currentValue).filter((value) => !isRemoved(value))),
        result: NULL,
      });
    }
    case undefined:
    default:
      throw invalidArgument(
        `${location}: the transform ${wireTransform.transformType ?? '(not set)'} is not known`,
      );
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

function appendMissingElements(currentValue: readonly Value[], elements: readonly Value[]): Value {
  const values = [...currentValue];
  for (const element of elements) {
    if (!values.some((value) => equalValues(value, element))) values.push(element);
  }
  return arrayOf(values);
}

/** Integer sums saturate at the 64-bit limits. If either value is a double, the sum is a double. */
function addNumbers(currentValue: Value, operand: Value): Value {
  if (currentValue.valueType === 'integerValue' && operand.valueType === 'integerValue') {
    const sum = BigInt(currentValue.integerValue) + BigInt(operand.integerValue);
    const clampedSum = sum > MAX_INT64 ? MAX_INT64 : sum < MIN_INT64 ? MIN_INT64 : sum;
    return { valueType: 'integerValue', integerValue: String(clampedSum) };
  }
  const doubleValue = Number(numberOf(currentValue)) + Number(numberOf(operand));
  return { valueType: 'doubleValue', doubleValue };
}

/**
 * Returns the maximum (`sign` is 1) or minimum (`sign` is -1) of the two values. If they are equal, the stored value is
 * kept. If either is NaN, the result is NaN.
 */
function maxOrMin(currentValue: Value, operand: Value, sign: 1 | -1): Value {
  const currentNumber = numberOf(currentValue);
  const operandNumber = numberOf(operand);
  if (Number.isNaN(currentNumber)) return currentValue;
  if (Number.isNaN(operandNumber)) return operand;
  return compareNumbers(operandNumber, currentNumber) * sign > 0 ? operand : currentValue;
}
