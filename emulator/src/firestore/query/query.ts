/**
 * Parses a wire query into its scope, filter, cursors, limits and complete order, including the order fields that the
 * service adds implicitly. An unsupported feature is rejected with an error that names it.
 */
import { invalidArgument, unimplemented } from '../../edge/status.ts';
import type { Order } from '../storage/entries.ts';
import { type FieldPath, formatFieldPath, isName, NAME_FIELD, parseFieldPath } from '../values/field-path.ts';
import { type Filter, parseFilter, type WireFilter } from './filters.ts';
import { checkCollectionId, parseParent } from '../values/names.ts';
import { type VectorSearch, parseNearest, type WireNearest } from './nearest.ts';
import { compareStrings } from '../values/order.ts';
import { checkValue, type Value, type WireValue } from '../values/values.ts';

type WireField = Readonly<{ fieldPath: string }> | null;
type WireCursor = Readonly<{ values: readonly WireValue[]; before: boolean }> | null;
export type WireQuery = Readonly<{
  select: Readonly<{ fields: readonly WireField[] }> | null;
  from: readonly Readonly<{ collectionId: string; allDescendants: boolean }>[];
  where: WireFilter | null;
  orderBy: readonly Readonly<{ field: WireField; direction: string | number }>[];
  startAt: WireCursor;
  endAt: WireCursor;
  offset: number;
  limit: Readonly<{ value: number }> | null;
  findNearest?: WireNearest | null;
}>;

export type Scope = Readonly<{
  /** The parent's path below `/documents`: empty for the root. */
  parent: string;
  /** If empty, the scope is every collection directly below the parent, or at any depth with `allDescendants`. */
  collectionId: string;
  allDescendants: boolean;
}>;
export type Cursor = Readonly<{ values: readonly Value[]; before: boolean }>;

export type Query = Readonly<{
  scope: Scope;
  filter: Filter | undefined;
  /** The complete order. It ends with `__name__`, so no two documents tie. */
  orders: readonly Order[];
  start: Cursor | undefined;
  end: Cursor | undefined;
  offset: number;
  limit: number;
  /** The vector search, if any. It runs on the documents that the rest of the query selects. */
  nearest: VectorSearch | undefined;
  /** The fields to return. Undefined means all fields. */
  select: readonly FieldPath[] | undefined;
}>;

/** Throws INVALID_ARGUMENT for an invalid query, and UNIMPLEMENTED for a query that this emulator does not support. */
export function parseQuery(wireQuery: WireQuery, parent: string, database: string): Query {
  const filter = wireQuery.where === null ? undefined : parseFilter(wireQuery.where);
  const orders = completeOrders(wireQuery.orderBy.map(parseOrder), filter);
  if (wireQuery.offset < 0) throw invalidArgument(`offset is ${wireQuery.offset}; it may not be negative`);
  const limit = wireQuery.limit?.value ?? Number.POSITIVE_INFINITY;
  if (limit < 0) throw invalidArgument(`limit is ${limit}; it may not be negative`);
  return {
    scope: parseScope(wireQuery, parent, database),
    filter,
    orders,
    start: parseCursor(wireQuery.startAt, orders, 'start_at'),
    end: parseCursor(wireQuery.endAt, orders, 'end_at'),
    offset: wireQuery.offset,
    limit,
    nearest: wireQuery.findNearest ? parseNearest(wireQuery.findNearest) : undefined,
    select: parseSelect(wireQuery.select),
  };
}

/** Throws INVALID_ARGUMENT if the query has a vector search. Called by methods that do not support vector search. */
export function rejectVectorSearch({ nearest }: Query, method: string): void {
  if (nearest !== undefined) throw invalidArgument(`${method} does not take find_nearest`);
}

function parseScope(wireQuery: WireQuery, parent: string, database: string): Scope {
  const [collectionSelector] = wireQuery.from;
  if (collectionSelector === undefined) throw unimplemented('a query without "from" is not implemented');
  if (wireQuery.from.length > 1) throw unimplemented('a query over several collections is not implemented');
  const { collectionId, allDescendants } = collectionSelector;
  if (collectionId !== '') checkCollectionId(collectionId);
  return { parent: parseParent(parent, database).join('/'), collectionId, allDescendants };
}

function parseOrder({ field, direction }: WireQuery['orderBy'][number]): Order {
  const path = parseField(field, 'order_by');
  if (direction === 'DESCENDING') return { path, sign: -1 };
  if (direction === 'ASCENDING' || direction === 'DIRECTION_UNSPECIFIED') return { path, sign: 1 };
  throw invalidArgument(`the direction ${direction} of ${formatFieldPath(path)} is not known`);
}

/**
 * Adds Firestore's implicit sort fields after the explicit ones: the fields of inequality filters in name order, then
 * `__name__`. They use the direction of the last explicit sort field.
 */
function completeOrders(explicitOrders: readonly Order[], filter: Filter | undefined): readonly Order[] {
  const sign = explicitOrders.at(-1)?.sign ?? 1;
  const explicitPaths = new Set(explicitOrders.map(({ path }) => formatFieldPath(path)));
  if (explicitPaths.size < explicitOrders.length) throw invalidArgument('order_by names a field twice');
  const inequalityOrders = new Map<string, Order>();
  for (const path of filter?.inequalities ?? []) {
    const key = formatFieldPath(path);
    if (!explicitPaths.has(key) && !isName(path)) inequalityOrders.set(key, { path, sign });
  }
  const impliedOrders = [...inequalityOrders]
    .sort(([a], [b]) => compareStrings(a, b))
    .map(([, order]) => order);
  const nameOrder: readonly Order[] = explicitPaths.has(NAME_FIELD) ? [] : [{ path: [NAME_FIELD], sign }];
  const orders = [...explicitOrders, ...impliedOrders, ...nameOrder];
  if (orders.slice(0, -1).some(({ path }) => isName(path))) {
    throw invalidArgument('nothing may be ordered, or be under an inequality, after order_by __name__');
  }
  return orders;
}

function parseCursor(wireCursor: WireCursor, orders: readonly Order[], location: string): Cursor | undefined {
  if (wireCursor === null) return undefined;
  if (wireCursor.values.length > orders.length) {
    throw invalidArgument(`${location} has ${wireCursor.values.length} values for ${orders.length} orders`);
  }
  const values = wireCursor.values.map((value, i) => checkValue(value, `${location}[${i}]`));
  for (const [i, value] of values.entries()) {
    const order = orders[i];
    if (order !== undefined && isName(order.path) && value.valueType !== 'referenceValue') {
      throw invalidArgument(`${location}: the position in __name__ must be a reference to a document`);
    }
  }
  return { values, before: wireCursor.before };
}

function parseSelect(wireSelect: WireQuery['select']): readonly FieldPath[] | undefined {
  if (wireSelect === null || wireSelect.fields.length === 0) return undefined;
  return wireSelect.fields.map((field) => parseField(field, 'select'));
}

function parseField(field: WireField, location: string): FieldPath {
  if (field === null) throw invalidArgument(`${location} must name its field`);
  return parseFieldPath(field.fieldPath);
}
