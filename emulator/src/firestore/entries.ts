/**
 * A document's place in an order. The last order of a query is always the name, so no two places are equal.
 */
import { type Doc, fieldOf } from './doc.ts';
import { type FieldPath, isName } from './field-path.ts';
import { compareNames, compareValues } from './order.ts';
import type { Value } from './values.ts';

/** `byElement`: an index begins with the elements of an array, not with the array as a whole. */
export type Order = Readonly<{ path: FieldPath; sign: 1 | -1; byElement?: true }>;

/** The keys of all orders before the name. */
export type Entry = Readonly<{ doc: Doc; keys: readonly Value[] }>;

/** Undefined for a document that lacks a field of the order: it has no place in it. */
export function entryIn(orders: readonly Order[], doc: Doc): Entry | undefined {
  const keys: Value[] = [];
  for (const { path } of orders) {
    // Names are compared as they are kept, and nothing after a name matters.
    if (isName(path)) break;
    const key = fieldOf(doc, path);
    if (key === undefined) return undefined;
    keys.push(key);
  }
  // An array that has grown keeps room for 16 more items, and an index keeps one for each document.
  return { doc, keys: keys.slice() };
}

/** The entries of a document in an index: one for each distinct element where it is by element, else at most one. */
export function entriesIn(orders: readonly Order[], doc: Doc): readonly Entry[] {
  const entry = entryIn(orders, doc);
  if (entry === undefined) return [];
  if (!orders[0]?.byElement) return [entry];
  const [array] = entry.keys;
  const elements = array?.valueType === 'arrayValue' ? array.arrayValue.values.toSorted(compareValues) : [];
  return elements
    .filter((element, i) => i === 0 || compareValues(elements[i - 1] ?? element, element) !== 0)
    .map((element) => ({ doc, keys: entry.keys.with(0, element) }));
}

export function compareEntries(a: Entry, b: Entry, orders: readonly Order[]): number {
  for (let i = 0; i < orders.length; i++) {
    const sign = orders[i]?.sign ?? 1;
    const x = a.keys[i];
    const y = b.keys[i];
    if (x === undefined || y === undefined) {
      return compareNames(a.doc.name, b.doc.name) * sign;
    }
    const order = compareValues(x, y);
    if (order !== 0) return order * sign;
  }
  return 0;
}

/** The first position whose item is not before, in items that are sorted so that all before come first. */
export function firstNotBefore<Item>(items: readonly Item[], isBefore: (item: Item) => boolean): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const item = items[middle];
    if (item !== undefined && isBefore(item)) low = middle + 1;
    else high = middle;
  }
  return low;
}
