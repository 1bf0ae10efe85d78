/**
 * Field filter operators, each as a predicate on one value. They are never called for a missing field, which matches no
 * filter. Negated operators do not match null, and range operators only match values of the operand's type.
 */
import { invalidArgument } from '../../edge/status.ts';
import { compareValues, equalValues, rankOf } from '../values/order.ts';
import type { Value } from '../values/values.ts';

export type FieldPredicate = Readonly<{
  operator: string;
  holds(value: Value): boolean;
  isInequality: boolean;
  alternatives: number;
}>;

/** The maximum number of values in a NOT_IN filter (google.firestore.v1.StructuredQuery.FieldFilter.Operator). */
const MAX_NOT_IN_VALUES = 10;

const isNull = (value: Value): boolean => value.valueType === 'nullValue';
const isNaNValue = (value: Value): boolean =>
  value.valueType === 'doubleValue' && Number.isNaN(value.doubleValue);

/** Throws INVALID_ARGUMENT if the operator is unknown or the operand is invalid for it. */
export function parseOperator(operator: string | number, operand: Value, location: string): FieldPredicate {
  const toPredicate = (
    matchesValue: FieldPredicate['holds'],
    isInequality = false,
    alternatives = 1,
  ): FieldPredicate => ({
    operator: String(operator),
    holds: matchesValue,
    isInequality,
    alternatives,
  });
  const operandRank = rankOf(operand);
  const rangePredicate = (acceptsOrder: (order: number) => boolean): FieldPredicate =>
    // NaN sorts before all numbers but matches no numeric range.
    toPredicate(
      (value) =>
        rankOf(value) === operandRank &&
        !isNaNValue(value) &&
        isMatchable(operand) &&
        acceptsOrder(compareValues(value, operand)),
      true,
    );
  const isEqual = (value: Value): boolean => isMatchable(operand) && equalValues(value, operand);

  switch (operator) {
    case 'LESS_THAN':
      return rangePredicate((order) => order < 0);
    case 'LESS_THAN_OR_EQUAL':
      return rangePredicate((order) => order <= 0);
    case 'GREATER_THAN':
      return rangePredicate((order) => order > 0);
    case 'GREATER_THAN_OR_EQUAL':
      return rangePredicate((order) => order >= 0);
    case 'EQUAL':
      return toPredicate(isEqual);
    case 'NOT_EQUAL':
      return toPredicate((value) => !isNull(operand) && !isNull(value) && !isEqual(value), true);
    case 'IN': {
      const operandValues = requireOperandList(operand, operator, location);
      const matchableValues = operandValues.filter(isMatchable);
      return toPredicate((value) => isOneOf(value, matchableValues), false, operandValues.length);
    }
    case 'NOT_IN': {
      const operandValues = requireOperandList(operand, operator, location);
      if (operandValues.length > MAX_NOT_IN_VALUES) {
        throw invalidArgument(
          `NOT_IN on ${location} has ${operandValues.length} values; at most ${MAX_NOT_IN_VALUES} are allowed`,
        );
      }
      const hasNull = operandValues.some(isNull);
      const matchableValues = operandValues.filter(isMatchable);
      return toPredicate((value) => !hasNull && !isNull(value) && !isOneOf(value, matchableValues), true);
    }
    case 'ARRAY_CONTAINS':
      return toPredicate((value) => elementsOf(value).some(isEqual));
    case 'ARRAY_CONTAINS_ANY': {
      const operandValues = requireOperandList(operand, operator, location);
      const matchableValues = operandValues.filter(isMatchable);
      return toPredicate(
        (value) => elementsOf(value).some((element) => isOneOf(element, matchableValues)),
        false,
        operandValues.length,
      );
    }
    default:
      throw invalidArgument(`the filter operator ${operator} on ${location} is not known`);
  }
}

export function parseUnaryOperator(operator: string | number, location: string): FieldPredicate {
  const toPredicate = (matchesValue: FieldPredicate['holds'], isInequality: boolean): FieldPredicate => ({
    operator: String(operator),
    holds: matchesValue,
    isInequality,
    alternatives: 1,
  });
  switch (operator) {
    case 'IS_NULL':
      return toPredicate(isNull, false);
    case 'IS_NAN':
      return toPredicate(isNaNValue, false);
    case 'IS_NOT_NULL':
      return toPredicate((value) => !isNull(value), true);
    case 'IS_NOT_NAN':
      return toPredicate((value) => !isNull(value) && !isNaNValue(value), true);
    default:
      throw invalidArgument(`the unary operator ${operator} on ${location} is not known`);
  }
}

/**
 * Returns false for a null or NaN operand, which matches no stored value in a field filter. Only unary operators such
 * as IS_NULL match these values. Inside an array or a map, however, null and NaN each equal themselves.
 */
const isMatchable = (value: Value): boolean => !isNull(value) && !isNaNValue(value);

const isOneOf = (value: Value, operandValues: readonly Value[]): boolean =>
  operandValues.some((candidate) => equalValues(candidate, value));

const elementsOf = (value: Value): readonly Value[] =>
  value.valueType === 'arrayValue' ? value.arrayValue.values : [];

function requireOperandList(operand: Value, operator: string, location: string): readonly Value[] {
  const values = elementsOf(operand);
  if (values.length === 0)
    throw invalidArgument(`${operator} on ${location} needs a list of at least one value`);
  return values;
}
