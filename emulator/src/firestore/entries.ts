/** A document's position in a sort order. A query always orders by name last, so no two positions are equal. */
import { type Doc, fieldOf } from './doc.ts';
import { type FieldPath, isName } from './field-path.ts';
import { compareNames, compareValues } from './order.ts';
import type { Value } from './values.ts';

/** With `byElement`, the index has one entry per array element instead of one for the whole array. */
export type Order = Readonly<{ path: FieldPath; sign: 1 | -1; byElement?: true }>;

/** `keys` holds the values of all ordered fields before the name. */
export type Entry = Readonly<{ doc: Doc; keys: readonly Value[] }>;

/** Returns undefined if the document lacks an ordered field, because it is then not in the index. */
export function indexEntryOf(orders: readonly Order[], doc: Doc): Entry | undefined {
  const keys: Value[] = [];
  for (const { path } of orders) {
    // Names are compared directly, and orders after the name have no effect.
    if (isName(path)) break;
    const key = fieldOf(doc, path);
    if (key === undefined) return undefined;
    keys.push(key);
  }
  // `slice` drops the 16 spare slots that a grown array reserves, because an index keeps one array per document.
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
