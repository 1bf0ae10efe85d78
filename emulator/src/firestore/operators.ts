/**
 * Field filter operators, each as a predicate on one value. They are never called for a missing field, which matches no
 * filter. Negated operators do not match null, and range operators only match values of the operand's type.
 */
import { invalidArgument } from '../edge/status.ts';
import { compareValues, equalValues, rankOf } from './order.ts';
import type { Value } from './values.ts';

export type Test = Readonly<{
  operator: string;
  holds(value: Value): boolean;
  isInequality: boolean;
  alternatives: number;
}>;

/** The maximum number of values in a NOT_IN filter (google.firestore.v1.StructuredQuery.FieldFilter.Operator). */
const MAX_NOT_IN = 10;

const isNull = (value: Value): boolean => value.valueType === 'nullValue';
const isNaNValue = (value: Value): boolean =>
  value.valueType === 'doubleValue' && Number.isNaN(value.doubleValue);

/** Throws INVALID_ARGUMENT if the operator is unknown or the operand is invalid for it. */
export function parseOperator(operator: string | number, operand: Value, where: string): Test {
  const test = (holds: Test['holds'], isInequality = false, alternatives = 1): Test => ({
    operator: String(operator),
    holds,
    isInequality,
    alternatives,
  });
  const rank = rankOf(operand);
  const range = (fits: (order: number) => boolean): Test =>
    // NaN sorts before all numbers but matches no numeric range.
    test(
      (value) =>
        rankOf(value) === rank &&
        !isNaNValue(value) &&
        canBeFound(operand) &&
        fits(compareValues(value, operand)),
      true,
    );
  const isEqual = (value: Value): boolean => canBeFound(operand) && equalValues(value, operand);

  switch (operator) {
    case 'LESS_THAN':
      return range((order) => order < 0);
    case 'LESS_THAN_OR_EQUAL':
      return range((order) => order <= 0);
    case 'GREATER_THAN':
      return range((order) => order > 0);
    case 'GREATER_THAN_OR_EQUAL':
      return range((order) => order >= 0);
    case 'EQUAL':
      return test(isEqual);
    case 'NOT_EQUAL':
      return test((value) => !isNull(operand) && !isNull(value) && !isEqual(value), true);
    case 'IN': {
      const list = listOf(operand, operator, where);
      const found = list.filter(canBeFound);
      return test((value) => isOneOf(value, found), false, list.length);
    }
    case 'NOT_IN': {
      const list = listOf(operand, operator, where);
      if (list.length > MAX_NOT_IN) {
        throw invalidArgument(
          `NOT_IN on ${where} has ${list.length} values; at most ${MAX_NOT_IN} are allowed`,
        );
      }
      const hasNull = list.some(isNull);
      const found = list.filter(canBeFound);
      return test((value) => !hasNull && !isNull(value) && !isOneOf(value, found), true);
    }
    case 'ARRAY_CONTAINS':
      return test((value) => elementsOf(value).some(isEqual));
    case 'ARRAY_CONTAINS_ANY': {
      const list = listOf(operand, operator, where);
      const found = list.filter(canBeFound);
      return test(
        (value) => elementsOf(value).some((element) => isOneOf(element, found)),
        false,
        list.length,
      );
    }
    default:
      throw invalidArgument(`the filter operator ${operator} on ${where} is not known`);
  }
}

export function parseUnaryOperator(operator: string | number, where: string): Test {
  const test = (holds: Test['holds'], isInequality: boolean): Test => ({
    operator: String(operator),
    holds,
    isInequality,
    alternatives: 1,
  });
  switch (operator) {
    case 'IS_NULL':
      return test(isNull, false);
    case 'IS_NAN':
      return test(isNaNValue, false);
    case 'IS_NOT_NULL':
      return test((value) => !isNull(value), true);
    case 'IS_NOT_NAN':
      return test((value) => !isNull(value) && !isNaNValue(value), true);
    default:
      throw invalidArgument(`the unary operator ${operator} on ${where} is not known`);
  }
}

/**
 * A null or NaN operand matches nothing, not even itself. Only the unary operators match these values. Nested inside
 * another value, they compare as equal.
 */
const canBeFound = (value: Value): boolean => !isNull(value) && !isNaNValue(value);

const isOneOf = (value: Value, list: readonly Value[]): boolean =>
  list.some((candidate) => equalValues(candidate, value));

const elementsOf = (value: Value): readonly Value[] =>
  value.valueType === 'arrayValue' ? value.arrayValue.values : [];

function listOf(operand: Value, operator: string, where: string): readonly Value[] {
  const values = elementsOf(operand);
  if (values.length === 0)
    throw invalidArgument(`${operator} on ${where} needs a list of at least one value`);
  return values;
}
