/** Returns the first `count` items in sort order, for example for a page, without sorting or storing all items. */
export function firstOf<T>(
  items: Iterable<T>,
  count: number,
  before: (one: T, other: T) => boolean,
): readonly T[] {
  const first: T[] = [];
  for (const item of items) {
    const last = first.at(-1);
    if (first.length >= count && (last === undefined || !before(item, last))) continue;
    const place = first.findIndex((other) => before(item, other));
    if (place < 0) first.push(item);
    else first.splice(place, 0, item);
    if (first.length > count) first.pop();
  }
  return first;
}
