/**
 * Index entries, each of which gives a document's position in a sort order. A query always sorts by document name last,
 * so no two positions are equal.
 */
import { type Doc, fieldOf } from '../values/doc.ts';
import { type FieldPath, isName } from '../values/field-path.ts';
import { compareNames, compareValues } from '../values/order.ts';
import type { Value } from '../values/values.ts';

/** With `byElement`, the index has one entry per array element instead of one for the whole array. */
export type Order = Readonly<{ path: FieldPath; sign: 1 | -1; byElement?: true }>;

/** An index entry. `keys` holds the document's value for each sort field that precedes the document name. */
export type Entry = Readonly<{ doc: Doc; keys: readonly Value[] }>;

/** Returns undefined if the document lacks an ordered field, because it is then not in the index. */
export function indexEntryOf(orders: readonly Order[], doc: Doc): Entry | undefined {
  const keys: Value[] = [];
  for (const { path } of orders) {
    // The document name needs no key, because it is compared directly. Sort fields after the name have no effect.
    if (isName(path)) break;
    const key = fieldOf(doc, path);
    if (key === undefined) return undefined;
    keys.push(key);
  }
  // The index stores one array per document, so `slice` copies it to free the 16 unused slots that `push` reserved.
  return { doc, keys: keys.slice() };
}

/** Returns a document's index entries: one per distinct element for a `byElement` index, otherwise at most one. */
export function indexEntriesOf(orders: readonly Order[], doc: Doc): readonly Entry[] {
  const entry = indexEntryOf(orders, doc);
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
    const leftKey = a.keys[i];
    const rightKey = b.keys[i];
    if (leftKey === undefined || rightKey === undefined) {
      return compareNames(a.doc.name, b.doc.name) * sign;
    }
    const comparison = compareValues(leftKey, rightKey);
    if (comparison !== 0) return comparison * sign;
  }
  return 0;
}

/** Binary search for the first item for which `isBefore` is false. All items for which it is true must come first. */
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
