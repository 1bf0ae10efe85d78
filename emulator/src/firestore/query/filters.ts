/**
 * Compiles a query's filters into a document predicate, with the metadata that the planner needs. An unknown filter, or
 * one that the real service would reject, throws an error that names it.
 */
import { invalidArgument } from '../../edge/status.ts';
import { type Doc, fieldOf } from '../values/doc.ts';
import { type FieldPath, formatFieldPath, isName, parseFieldPath } from '../values/field-path.ts';
import { parseOperator, parseUnaryOperator, type FieldPredicate } from './operators.ts';
import { checkValue, type Value, type WireValue } from '../values/values.ts';

type WireField = Readonly<{ fieldPath: string }> | null;
export type WireFilter = Readonly<{
  filterType?: string;
  compositeFilter?: Readonly<{ op: string | number; filters: readonly WireFilter[] }>;
  fieldFilter?: Readonly<{ field: WireField; op: string | number; value: WireValue }>;
  unaryFilter?: Readonly<{ op: string | number; operandType?: string; field?: WireField }>;
}>;

/** Conditions that hold for every matching document and that an index can use. */
export type Constraints = Readonly<{
  /** The value that each field path must equal. Two queries that require different values share no document. */
  equalities: ReadonlyMap<string, Value>;
  /** Range limits on matching values. `side` is -1 for a lower bound and 1 for an upper bound. */
  bounds: readonly Readonly<{ path: string; value: Value; side: 1 | -1 }>[];
  /** The array field and the value of an array-contains condition. */
  element?: Readonly<{ path: FieldPath; value: Value }> | undefined;
}>;

export type Filter = Constraints &
  Readonly<{
    matches(doc: Doc): boolean;
    /**
     * Returns the constraints of each OR branch in disjunctive normal form. They are computed on demand, because an
     * invalid filter may have millions of branches.
     */
    branches(): readonly Constraints[];
    /** True if the filter has only range conditions, so that `bounds` describes it completely. */
    isRange: boolean;
    /** The fields with an inequality filter. A query is implicitly ordered by them. */
    inequalities: readonly FieldPath[];
    /** How many alternatives the filter has in disjunctive normal form. */
    alternatives: number;
    /** The maximum number of array-contains filters in any one OR branch. */
    arrayFilters: number;
    /** All operators in the filter, for checking which combinations are allowed. */
    operators: readonly string[];
  }>;

export const UNCONSTRAINED: Constraints = { equalities: new Map(), bounds: [] };

/**
 * The maximum number of alternatives in disjunctive normal form
 * (https://firebase.google.com/docs/firestore/query-data/queries).
 */
const MAX_ALTERNATIVES = 30;
const NEGATING_OPERATORS: ReadonlySet<string> = new Set(['NOT_EQUAL', 'NOT_IN', 'IS_NOT_NULL', 'IS_NOT_NAN']);
const ARRAY_OPERATORS: ReadonlySet<string> = new Set(['ARRAY_CONTAINS', 'ARRAY_CONTAINS_ANY']);
/**
 * The maximum number of array-contains filters per disjunction
 * (https://firebase.google.com/docs/firestore/query-data/queries).
 */
const MAX_ARRAY_FILTERS = 1;
const DISJUNCTIVE_OPERATORS: ReadonlySet<string> = new Set(['OR', 'IN', 'ARRAY_CONTAINS_ANY']);

/** Throws INVALID_ARGUMENT for an unknown or invalid filter. */
export function parseFilter(wireFilter: WireFilter): Filter {
  const filter = parseFilterNode(wireFilter);
  if (filter.alternatives > MAX_ALTERNATIVES) {
    throw invalidArgument(
      `the filter has ${filter.alternatives} alternatives in disjunctive normal form; at most ${MAX_ALTERNATIVES} are allowed`,
    );
  }
  if (filter.arrayFilters > MAX_ARRAY_FILTERS) {
    throw invalidArgument(
      `a query may have one of ${[...ARRAY_OPERATORS].join(', ')} in each disjunction; this one has ${filter.arrayFilters}`,
    );
  }
  const negatingOperators = filter.operators.filter((op) => NEGATING_OPERATORS.has(op));
  if (negatingOperators.length > 1) {
    throw invalidArgument(
      `a query may have one of ${[...NEGATING_OPERATORS].join(', ')}; this one has ${negatingOperators.join(', ')}`,
    );
  }
  const disjunctiveOperator = filter.operators.find((op) => DISJUNCTIVE_OPERATORS.has(op));
  if (negatingOperators[0] === 'NOT_IN' && disjunctiveOperator !== undefined) {
    throw invalidArgument(`NOT_IN may not be combined with ${disjunctiveOperator}`);
  }
  return filter;
}

function parseFilterNode(wire: WireFilter): Filter {
  if (wire.filterType === 'compositeFilter' && wire.compositeFilter !== undefined) {
    return parseComposite(wire.compositeFilter.op, wire.compositeFilter.filters.map(parseFilterNode));
  }
  if (wire.filterType === 'fieldFilter' && wire.fieldFilter !== undefined) {
    const { field, op, value } = wire.fieldFilter;
    const path = parseField(field);
    const operand = checkOperand(value, op, path);
    return fieldFilter(path, parseOperator(op, operand, formatFieldPath(path)), operand);
  }
  if (wire.filterType === 'unaryFilter' && wire.unaryFilter !== undefined) {
    const path = parseField(wire.unaryFilter.field);
    return fieldFilter(path, parseUnaryOperator(wire.unaryFilter.op, formatFieldPath(path)), undefined);
  }
  throw invalidArgument(`the filter type ${wire.filterType ?? '(not set)'} is not known`);
}

function parseField(field: WireField | undefined): FieldPath {
  if (field === null || field === undefined) throw invalidArgument('a filter must name its field');
  return parseFieldPath(field.fieldPath);
}

function checkOperand(wireValue: WireValue, op: string | number, path: FieldPath): Value {
  const errorContext = `the filter on ${formatFieldPath(path)}`;
  const value = checkOperandShape(wireValue, errorContext);
  if (!isName(path)) return value;
  const isList = op === 'IN' || op === 'NOT_IN';
  const names = isList && value.valueType === 'arrayValue' ? value.arrayValue.values : [value];
  if (names.some((name) => name.valueType !== 'referenceValue')) {
    throw invalidArgument(`${errorContext}: __name__ compares with references to documents only`);
  }
  return value;
}

/** Validates a filter's operand. Unlike a stored array, a list operand may contain nested arrays. */
function checkOperandShape(wireValue: WireValue, errorContext: string): Value {
  if (wireValue?.valueType !== 'arrayValue' || !('arrayValue' in wireValue))
    return checkValue(wireValue, errorContext);
  const values = wireValue.arrayValue.values.map((value, i) => checkValue(value, `${errorContext}[${i}]`));
  return { valueType: 'arrayValue', arrayValue: { values } };
}

function fieldFilter(path: FieldPath, predicate: FieldPredicate, operand: Value | undefined): Filter {
  const { operator } = predicate;
  const isList = DISJUNCTIVE_OPERATORS.has(operator) && operand?.valueType === 'arrayValue';
  const constraints =
    isList || operand === undefined ? UNCONSTRAINED : constraintsOf(path, operator, operand);
  return {
    matches(doc) {
      const value = fieldOf(doc, path);
      return value !== undefined && predicate.holds(value);
    },
    ...constraints,
    branches: () =>
      isList ? operand.arrayValue.values.map((value) => constraintsOf(path, operator, value)) : [constraints],
    isRange: boundSideOf(operator) !== undefined,
    inequalities: predicate.isInequality ? [path] : [],
    alternatives: predicate.alternatives,
    arrayFilters: ARRAY_OPERATORS.has(predicate.operator) ? 1 : 0,
    operators: [predicate.operator],
  };
}

const boundSideOf = (operator: string): 1 | -1 | undefined =>
  operator.startsWith('LESS') ? 1 : operator.startsWith('GREATER') ? -1 : undefined;

/** Returns the index constraints for one field condition. `value` is the operand, or one element of a list operand. */
function constraintsOf(field: FieldPath, operator: string, value: Value): Constraints {
  if (ARRAY_OPERATORS.has(operator)) return { ...UNCONSTRAINED, element: { path: field, value } };
  const path = formatFieldPath(field);
  const side = boundSideOf(operator);
  if (side !== undefined) return { ...UNCONSTRAINED, bounds: [{ path, value, side }] };
  if (operator !== 'EQUAL' && operator !== 'IN') return UNCONSTRAINED;
  // An equality filter on the document name also becomes a lower and an upper bound. The name is an index's last field,
  // and that field is searched only by range.
  const bounds = isName(field) ? ([-1, 1] as const).map((end) => ({ path, value, side: end })) : [];
  return { equalities: new Map([[path, value]]), bounds };
}

const mergeConstraints = (parts: readonly Constraints[]): Constraints => ({
  equalities: new Map(parts.flatMap((part) => [...part.equalities])),
  bounds: parts.flatMap((part) => part.bounds),
  element: parts.find((part) => part.element)?.element,
});

function parseComposite(op: string | number, filters: readonly Filter[]): Filter {
  if (filters.length === 0) throw invalidArgument('a composite filter must have filters');
  const [firstFilter] = filters;
  if (firstFilter !== undefined && filters.length === 1 && (op === 'AND' || op === 'OR')) return firstFilter;
  const commonProperties = { inequalities: filters.flatMap((filter) => filter.inequalities) };
  const operators = filters.flatMap((filter) => filter.operators);
  if (op === 'AND') {
    return {
      ...commonProperties,
      matches: (doc) => filters.every((filter) => filter.matches(doc)),
      ...mergeConstraints(filters),
      branches: () =>
        filters
          .map((filter) => filter.branches())
          .reduce((left, right) => left.flatMap((a) => right.map((b) => mergeConstraints([a, b])))),
      isRange: filters.every((filter) => filter.isRange),
      alternatives: filters.reduce((product, filter) => product * filter.alternatives, 1),
      arrayFilters: filters.reduce((sum, filter) => sum + filter.arrayFilters, 0),
      operators,
    };
  }
  if (op === 'OR') {
    return {
      ...commonProperties,
      matches: (doc) => filters.some((filter) => filter.matches(doc)),
      ...UNCONSTRAINED,
      branches: () => filters.flatMap((filter) => filter.branches()),
      isRange: false,
      alternatives: filters.reduce((sum, filter) => sum + filter.alternatives, 0),
      arrayFilters: Math.max(...filters.map((filter) => filter.arrayFilters)),
      operators: [...operators, 'OR'],
    };
  }
  throw invalidArgument(`the composite operator ${op} is not known`);
}
