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

  const storeAt = (item: T, heapIndex: number): void => {
    items[heapIndex] = item;
    item.place = heapIndex;
  };

  const siftUp = (item: T, startIndex: number): void => {
    let heapIndex = startIndex;
    while (heapIndex > 0) {
      const parentIndex = (heapIndex - 1) >> 1;
      const parent = items[parentIndex];
      if (parent === undefined || !isBefore(item, parent)) break;
      storeAt(parent, heapIndex);
      heapIndex = parentIndex;
    }
    storeAt(item, heapIndex);
  };

  const siftDown = (item: T, startIndex: number): void => {
    let heapIndex = startIndex;
    for (;;) {
      const leftChild = items[2 * heapIndex + 1];
      const rightChild = items[2 * heapIndex + 2];
      const child =
        rightChild !== undefined && leftChild !== undefined && isBefore(rightChild, leftChild)
          ? rightChild
          : leftChild;
      if (child === undefined || !isBefore(child, item)) break;
      const childIndex = child.place;
      storeAt(child, heapIndex);
      heapIndex = childIndex;
    }
    storeAt(item, heapIndex);
  };

  return {
    add: (item) => siftUp(item, items.length),
    first: () => items[0],
    remove(item) {
      const heapIndex = item.place;
      if (heapIndex === -1) return;
      item.place = -1;
      const lastItem = items.pop();
      if (lastItem === undefined || lastItem === item) return;
      siftDown(lastItem, heapIndex);
      if (lastItem.place === heapIndex) siftUp(lastItem, heapIndex);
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
