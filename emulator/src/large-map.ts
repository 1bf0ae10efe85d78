/**
 * A Map for millions of entries. V8 copies all of a Map or Set in one go when it doubles, which stalls the servers for
 * hundreds of milliseconds at that size. This one begins a new Map instead, and a look-up asks each of them in turn.
 */

/** As Map: in the order of insertion, and an iterator sees the changes that are made while it is read. */
export type LargeMap<Key, Value> = Readonly<{
  get(key: Key): Value | undefined;
  has(key: Key): boolean;
  /** True when the key is new. */
  set(key: Key, value: Value): boolean;
  delete(key: Key): boolean;
  clear(): void;
  size(): number;
  values(): IteratorObject<Value>;
  /** The values, many times faster than by the iterator. */
  toArray(): Value[];
}>;

/** A power of two, as V8's tables are: the last doubling copies half as many entries, and a million need eight Maps. */
const SEGMENT_SIZE = 2 ** 17;

export function largeMap<Key, Value>(segmentSize = SEGMENT_SIZE): LargeMap<Key, Value> {
  /** New keys go here. No other segment is empty. */
  let last = new Map<Key, Value>();
  const segments = new Set([last]);
  let size = 0;

  function segmentOf(key: Key): Map<Key, Value> | undefined {
    for (const segment of segments) if (segment.has(key)) return segment;
    return undefined;
  }

  return {
    get: (key) => segmentOf(key)?.get(key),
    has: (key) => segmentOf(key) !== undefined,
    set(key, value) {
      if (segmentOf(key)?.set(key, value)) return false;
      if (last.size === segmentSize) {
        last = new Map();
        segments.add(last);
      }
      last.set(key, value);
      size += 1;
      return true;
    },
    delete(key) {
      const segment = segmentOf(key);
      if (segment === undefined) return false;
      segment.delete(key);
      if (segment.size === 0 && segment !== last) segments.delete(segment);
      size -= 1;
      return true;
    },
    clear() {
      for (const segment of segments) {
        segment.clear();
        if (segment !== last) segments.delete(segment);
      }
      size = 0;
    },
    size: () => size,
    values: () => segments.values().flatMap((segment) => segment.values()),
    toArray: () => ([] as Value[]).concat(...segments.values().map((segment) => [...segment.values()])),
  };
}
