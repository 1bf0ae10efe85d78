/** Returns the first `count` items in sort order, for example for a page, without sorting or storing all items. */
export function takeFirstSorted<T>(
  items: Iterable<T>,
  count: number,
  isBefore: (item: T, other: T) => boolean,
): readonly T[] {
  const firstItems: T[] = [];
  for (const item of items) {
    const lastItem = firstItems.at(-1);
    if (firstItems.length >= count && (lastItem === undefined || !isBefore(item, lastItem))) continue;
    const index = firstItems.findIndex((other) => isBefore(item, other));
    if (index < 0) firstItems.push(item);
    else firstItems.splice(index, 0, item);
    if (firstItems.length > count) firstItems.pop();
  }
  return firstItems;
}
