/**
 * A Map for millions of entries. When a Map or Set outgrows its capacity, V8 copies all its entries, which stalls the
 * servers for hundreds of milliseconds at that size. This map stores its entries in several smaller Maps, called
 * segments, and a lookup checks each segment in turn.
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
 * The maximum number of entries per segment. It is a power of two, like V8's hash table sizes. V8 then copies at most
 * half this many entries when a segment grows, and a million entries need eight segments.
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
