/**
 * Runs a query on a view. It returns the matching documents and the range in which a write would alter the result. A
 * transaction locks that range to prevent phantom reads.
 *
 * A query with an equality filter, a range filter or a limit reads a contiguous part of an index. The index has the
 * equality fields first, then the sort fields. Each branch of `in` or `or` reads its own part. Any other query scans
 * the collections in its scope.
 */
import { type Change, type Doc, fieldOf } from '../values/doc.ts';
import { groupPath, type View } from '../storage/documents.ts';
import { compareEntries, type Entry, indexEntryOf, type Order } from '../storage/entries.ts';
import { formatFieldPath, isName, NAME_FIELD, parseFieldPath } from '../values/field-path.ts';
import { type Constraints, UNCONSTRAINED } from './filters.ts';
import { type Index, MAX_INDEXES } from '../storage/indexes.ts';
import { compareValues } from '../values/order.ts';
import { findNearest } from './nearest.ts';
import type { Cursor, Query, Scope } from './query.ts';
import type { Value } from '../values/values.ts';

export type QueryResult = Readonly<{
  docs: readonly Doc[];
  /** The number of documents skipped by the offset. */
  skipped: number;
  range: QueryRange;
}>;

/**
 * The range that a query reads. As a lock, it covers the documents that are in the result or could enter it. For a
 * vector search, it covers all compared documents.
 */
export type QueryRange = Readonly<{
  query: Query;
  /** Whether this version of the document matches the query and sorts at or before the last returned document. */
  covers(doc: Doc): boolean;
}>;

export function runQuery(view: View, query: Query): QueryResult {
  const maxEntries = query.offset + query.limit;
  const entryLists = indexRangesOf(view, query).map((indexRange) =>
    readIndexRange(indexRange, query, maxEntries),
  );
  const entries = (
    entryLists.length === 0 ? scanAndSort(view, query) : mergeEntryLists(entryLists, query)
  ).slice(0, maxEntries);
  const lastEntry = entries.length === maxEntries ? entries.at(-1) : undefined;
  const hasReachedLimit = entries.length === maxEntries;
  const docs = entries.slice(query.offset).map(({ doc }) => doc);
  return {
    docs: query.nearest === undefined ? docs : findNearest(docs, query.nearest),
    skipped: Math.min(query.offset, entries.length),
    range: {
      query,
      covers(doc) {
        const entry = isInScope(doc, query.scope) ? entryOf(doc, query) : undefined;
        if (entry === undefined) return false;
        return (
          !hasReachedLimit || (lastEntry !== undefined && compareEntries(entry, lastEntry, query.orders) <= 0)
        );
      },
    },
  };
}

/**
 * Returns a range that covers every matching document, ignoring the query's limit. It is used before the query has run.
 */
export const rangeOf = (query: Query): QueryRange => ({
  query,
  covers: (doc) => isInScope(doc, query.scope) && entryOf(doc, query) !== undefined,
});

/** Whether the change would alter the query's result. */
export const changeAltersResult = ({ before, after }: Change, range: QueryRange): boolean =>
  (before !== undefined && range.covers(before)) || (after !== undefined && range.covers(after));

/** Whether two queries could have a document in common, now or later. */
export function rangesOverlap(a: QueryRange, b: QueryRange): boolean {
  if (!scopesOverlap(a.query.scope, b.query.scope)) return false;
  for (const [path, value] of a.query.filter?.equalities ?? []) {
    const otherValue = b.query.filter?.equalities.get(path);
    if (otherValue !== undefined && compareValues(value, otherValue) !== 0) return false;
  }
  return true;
}

function scopesOverlap(a: Scope, b: Scope): boolean {
  if (a.collectionId !== b.collectionId && a.collectionId !== '' && b.collectionId !== '') return false;
  return a.allDescendants || b.allDescendants || a.parent === b.parent;
}

function documentsIn(view: View, scope: Scope): Iterable<Doc> {
  return isEntireCollectionOrGroup(scope)
    ? view.collection(pathOf(scope))
    : documentsAcrossCollections(view, scope);
}

/** Whether the scope is exactly one entire collection or one entire collection group. */
const isEntireCollectionOrGroup = (scope: Scope): boolean =>
  isOneCollection(scope) || (scope.collectionId !== '' && scope.parent === '');

const pathOf = (scope: Scope): string =>
  scope.allDescendants ? groupPath(scope.collectionId) : collectionOf(scope);

export const isOneCollection = ({ collectionId, allDescendants }: Scope): boolean =>
  collectionId !== '' && !allDescendants;

export const collectionOf = ({ parent, collectionId }: Scope): string =>
  parent === '' ? collectionId : `${parent}/${collectionId}`;

function* documentsAcrossCollections(view: View, scope: Scope): Iterable<Doc> {
  for (const path of view.collections()) if (isPathInScope(path, scope)) yield* view.collection(path);
}

const isInScope = (doc: Doc, scope: Scope): boolean => isPathInScope(doc.name.collection, scope);

export function isPathInScope(path: string, { parent, collectionId, allDescendants }: Scope): boolean {
  const prefix = parent === '' ? '' : `${parent}/`;
  if (!allDescendants && collectionId !== '') return path === prefix + collectionId;
  if (!path.startsWith(prefix)) return false;
  if (!allDescendants) return !path.includes('/', prefix.length);
  return collectionId === '' || path.slice(path.lastIndexOf('/') + 1) === collectionId;
}

/** Returns the document with its sort keys, or undefined if the query excludes the document. */
function entryOf(doc: Doc, query: Query): Entry | undefined {
  if (query.filter?.matches(doc) === false) return undefined;
  const entry = indexEntryOf(query.orders, doc);
  if (entry === undefined) return undefined;
  const { start, end } = query;
  if (start !== undefined && !isAfter(entry, start, query)) return undefined;
  if (end !== undefined && isAfter(entry, end, query)) return undefined;
  return entry;
}

/** Whether the entry sorts after the cursor. `cursor.before` decides the result for an entry equal to the cursor. */
function isAfter({ doc, keys }: Entry, cursor: Cursor, query: Query): boolean {
  for (const [i, value] of cursor.values.entries()) {
    const key = keys[i] ?? fieldOf(doc, [NAME_FIELD]);
    const order = key === undefined ? 0 : compareValues(key, value) * (query.orders[i]?.sign ?? 1);
    if (order !== 0) return order > 0;
    if (i >= keys.length) break;
  }
  return cursor.before;
}

function scanAndSort(view: View, query: Query): readonly Entry[] {
  const entries: Entry[] = [];
  for (const doc of documentsIn(view, query.scope)) {
    const entry = entryOf(doc, query);
    if (entry !== undefined) entries.push(entry);
  }
  return entries.sort((a, b) => compareEntries(a, b, query.orders));
}

/** A contiguous part of an index, given by the values of the leading fields and the bounds on the next field. */
type IndexRange = Readonly<{ index: Index; equal: readonly Value[]; bounds: Constraints['bounds'] }>;

/** Returns the parts of indexes that the query reads, or an empty list if the query scans. */
export function indexRangesOf(view: View, query: Query): readonly IndexRange[] {
  const { scope, filter, orders, limit } = query;
  if (!isEntireCollectionOrGroup(scope)) return [];
  const firstOrderPath = formatFieldPath(orders[0]?.path ?? [NAME_FIELD]);
  const planOf = (constraints: Constraints) => {
    const prefix = prefixOf(constraints);
    return {
      fields: [...prefix.map(([order]) => order), ...orders],
      equal: prefix.map(([, value]) => value),
      bounds: constraints.bounds.filter(({ path }) => path === firstOrderPath),
    };
  };
  const narrowsIndexRange = ({ equal, bounds }: Omit<IndexRange, 'index'>): boolean =>
    equal.length + bounds.length > 0;
  let plans = (filter?.branches() ?? [UNCONSTRAINED]).map(planOf);
  // Falls back to a single plan for the whole filter if an OR branch would read an entire index. It also does so if the
  // branches need more indexes than the cache holds, because every run would rebuild them.
  if (
    !plans.every(narrowsIndexRange) ||
    new Set(plans.map(({ fields }) => JSON.stringify(fields))).size > MAX_INDEXES
  ) {
    plans = [planOf(filter ?? UNCONSTRAINED)].filter(
      (plan) => narrowsIndexRange(plan) || Number.isFinite(limit),
    );
  }
  return plans.flatMap(({ fields, equal, bounds }) => {
    const index = view.ordered(pathOf(scope), fields);
    return index === undefined ? [] : { index, equal, bounds };
  });
}

/**
 * Returns the equality fields that form the index prefix. They are sorted so that queries share an index regardless of
 * filter order.
 */
function prefixOf({ equalities, element }: Constraints): readonly (readonly [Order, Value])[] {
  const prefix = [...equalities]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([path, value]): [Order, Value] => [{ path: parseFieldPath(path), sign: 1 }, value]);
  if (element) prefix.unshift([{ path: element.path, sign: 1, byElement: true }, element.value]);
  return prefix.filter(([{ path }]) => !isName(path));
}

/** Merges the lists in query order and removes duplicate documents. */
function mergeEntryLists(entryLists: readonly (readonly Entry[])[], { orders }: Query): readonly Entry[] {
  if (entryLists.length === 1) return entryLists[0] ?? [];
  const sortedEntries = entryLists.flat().sort((a, b) => compareEntries(a, b, orders));
  return sortedEntries.filter(({ doc }, i) => doc !== sortedEntries[i - 1]?.doc);
}

function readIndexRange(
  { index, equal, bounds }: IndexRange,
  query: Query,
  maxCount: number,
): readonly Entry[] {
  const { filter, orders, start, end } = query;
  const [{ path, sign } = { path: [NAME_FIELD], sign: 1 }] = orders;
  const stripEqualityKeys = ({ doc, keys }: Entry): Entry => ({ doc, keys: keys.slice(equal.length) });
  /**
   * Whether an index entry lies before (`side` is -1) or after (`side` is 1) the part of the index that contains all
   * matches.
   */
  const isOutside = (entry: Entry, side: 1 | -1): boolean => {
    for (const [i, value] of equal.entries()) {
      const order = compareValues(entry.keys[i] ?? value, value);
      if (order !== 0) return order * side > 0;
    }
    const key = fieldOf(entry.doc, path);
    for (const bound of bounds) {
      if (key && bound.side * sign === side && compareValues(key, bound.value) * bound.side > 0) return true;
    }
    const cursor = side === 1 ? end : start;
    return cursor !== undefined && isAfter(stripEqualityKeys(entry), cursor, query) === (side === 1);
  };
  const isSingleFieldRange = filter?.isRange === true && bounds.length === filter.bounds.length;
  const matchingEntries: Entry[] = [];
  for (const entry of index.from((each) => isOutside(each, -1))) {
    if (matchingEntries.length === maxCount || isOutside(entry, 1)) break;
    if (filter?.matches(entry.doc) === false) continue;
    if (isSingleFieldRange && maxCount > 1) return readAdjacentMatches(index, query, entry, maxCount);
    matchingEntries.push(stripEqualityKeys(entry));
  }
  return matchingEntries;
}

/**
 * Reads the matches of a range filter on the index's first field. They are adjacent, so a binary search finds their end
 * without testing each document.
 */
function readAdjacentMatches(
  index: Index,
  query: Query,
  firstMatch: Entry,
  maxCount: number,
): readonly Entry[] {
  const isBefore = (entry: Entry): boolean => compareEntries(entry, firstMatch, query.orders) < 0;
  const [endEntry] = index.from((entry) => isBefore(entry) || entryOf(entry.doc, query) !== undefined);
  const matchingEntries: Entry[] = [];
  for (const entry of index.from(isBefore)) {
    if (matchingEntries.length === maxCount || entry.doc === endEntry?.doc) break;
    matchingEntries.push(entry);
  }
  return matchingEntries;
}
