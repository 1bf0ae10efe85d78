/**
 * A priority queue (binary heap) whose items store their own position, so adding or removing any item costs O(log n).
 * Items with the same due time are ordered by `sequence`.
 */

export type HeapItem = {
  /** Milliseconds since the epoch. Must not change while the item is in a heap. */
  dueMs: number;
  readonly sequence: number;
  /** The item's index in the heap, or -1 if it is not in a heap. Only the heap writes this field. */
  place: number;
};

export type Heap<T extends HeapItem> = Readonly<{
  add(item: T): void;
  first(): T | undefined;
  /** Does nothing when the item is in no heap. */
  remove(item: T): void;
  clear(): void;
}>;

export function createHeap<T extends HeapItem>(): Heap<T> {
  const items: T[] = [];

  const storeAt = (item: T, place: number): void => {
    items[place] = item;
    item.place = place;
  };

  const siftUp = (item: T, from: number): void => {
    let place = from;
    while (place > 0) {
      const parentIndex = (place - 1) >> 1;
      const parent = items[parentIndex];
      if (parent === undefined || !isBefore(item, parent)) break;
      storeAt(parent, place);
      place = parentIndex;
    }
    storeAt(item, place);
  };

  const siftDown = (item: T, from: number): void => {
    let place = from;
    for (;;) {
      const left = items[2 * place + 1];
      const right = items[2 * place + 2];
      const child = right !== undefined && left !== undefined && isBefore(right, left) ? right : left;
      if (child === undefined || !isBefore(child, item)) break;
      const next = child.place;
      storeAt(child, place);
      place = next;
    }
    storeAt(item, place);
  };

  return {
    add: (item) => siftUp(item, items.length),
    first: () => items[0],
    remove(item) {
      const place = item.place;
      if (place === -1) return;
      item.place = -1;
      const last = items.pop();
      if (last === undefined || last === item) return;
      siftDown(last, place);
      if (last.place === place) siftUp(last, place);
    },
    clear() {
      for (const item of items) item.place = -1;
      items.length = 0;
    },
  };
}

function isBefore(a: HeapItem, b: HeapItem): boolean {
  return a.dueMs === b.dueMs ? a.sequence < b.sequence : a.dueMs < b.dueMs;
}
