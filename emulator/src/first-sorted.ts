/** Returns the first `count` items in sort order, for example for a page, without sorting or storing all items. */
export function takeFirstSorted<T>(
  items: Iterable<T>,
  count: number,
  isBefore: (item: T, other: T) => boolean,
): readonly T[] {
  const first: T[] = [];
  for (const item of items) {
    const last = first.at(-1);
    if (first.length >= count && (last === undefined || !isBefore(item, last))) continue;
    const index = first.findIndex((other) => isBefore(item, other));
    if (index < 0) first.push(item);
    else first.splice(index, 0, item);
    if (first.length > count) first.pop();
  }
  return first;
}
