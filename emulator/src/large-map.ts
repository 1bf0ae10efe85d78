/**
 * A Map for millions of entries. V8 copies a whole Map or Set when it doubles, which stalls the servers for hundreds of
 * milliseconds at that size. This map adds another Map as a segment instead, and a lookup checks each segment in turn.
 */

/** Like Map, it iterates in insertion order, and an iterator reflects changes made during iteration. */
export type LargeMap<Key, Value> = Readonly<{
  get(key: Key): Value | undefined;
  has(key: Key): boolean;
  /** True when the key is new. */
  set(key: Key, value: Value): boolean;
  delete(key: Key): boolean;
  clear(): void;
  size(): number;
  values(): IteratorObject<Value>;
  /** Returns the values. This is many times faster than using the iterator. */
  toArray(): Value[];
}>;

/**
 * A power of two, like V8's table sizes. The last doubling copies half this many entries, and a million entries need
 * eight segments.
 */
const SEGMENT_SIZE = 2 ** 17;

export function largeMap<Key, Value>(segmentSize = SEGMENT_SIZE): LargeMap<Key, Value> {
  /** The segment that receives new keys. Only this segment may be empty. */
  let lastSegment = new Map<Key, Value>();
  const segments = new Set([lastSegment]);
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
      if (lastSegment.size === segmentSize) {
        lastSegment = new Map();
        segments.add(lastSegment);
      }
      lastSegment.set(key, value);
      size += 1;
      return true;
    },
    delete(key) {
      const segment = segmentOf(key);
      if (segment === undefined) return false;
      segment.delete(key);
      if (segment.size === 0 && segment !== lastSegment) segments.delete(segment);
      size -= 1;
      return true;
    },
    clear() {
      for (const segment of segments) {
        segment.clear();
        if (segment !== lastSegment) segments.delete(segment);
      }
      size = 0;
    },
    size: () => size,
    values: () => segments.values().flatMap((segment) => segment.values()),
    toArray: () => ([] as Value[]).concat(...segments.values().map((segment) => [...segment.values()])),
  };
}
