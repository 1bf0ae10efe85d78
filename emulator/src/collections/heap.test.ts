import assert from 'node:assert/strict';
import test from 'node:test';
import { createHeap, type HeapItem } from './heap.ts';

/** A seeded linear congruential generator, for repeatable random numbers. */
function numbers(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (state * 1_103_515_245 + 12_345) % 2 ** 31;
    return Math.floor((state / 2 ** 31) * below);
  };
}

const item = (dueMs: number, sequence: number): HeapItem => ({ dueMs, sequence, place: -1 });

test('the heap orders items by due time and then by sequence, after any adds and removals', () => {
  for (let seed = 1; seed <= 50; seed += 1) {
    const next = numbers(seed);
    const heap = createHeap<HeapItem>();
    let model: HeapItem[] = [];
    for (let step = 0; step < 400; step += 1) {
      if (model.length === 0 || next(3) > 0) {
        const added = item(next(20), step);
        heap.add(added);
        model.push(added);
      } else {
        const removed = next(2) === 0 ? heap.first() : model[next(model.length)];
        assert.ok(removed);
        heap.remove(removed);
        assert.equal(removed.place, -1);
        model = model.filter((kept) => kept !== removed);
      }
      model.sort((a, b) => a.dueMs - b.dueMs || a.sequence - b.sequence);
      assert.equal(heap.first(), model[0], `seed ${seed}, step ${step}`);
    }
  }
});

test('remove ignores an item that is not in the heap', () => {
  const heap = createHeap<HeapItem>();
  const held = item(1, 1);
  heap.add(held);
  heap.remove(item(0, 0));
  assert.equal(heap.first(), held);
  heap.clear();
  heap.remove(held);
  assert.equal(heap.first(), undefined);
});

test('adding and removing an item in a heap of 100,000 takes a logarithmic number of comparisons', () => {
  let reads = 0;
  const counted = (dueMs: number, sequence: number): HeapItem => ({
    get dueMs() {
      reads += 1;
      return dueMs;
    },
    sequence,
    place: -1,
  });
  const heap = createHeap<HeapItem>();
  const next = numbers(7);
  for (let index = 0; index < 100_000; index += 1) heap.add(counted(next(1e9), index));
  reads = 0;
  for (let index = 0; index < 1000; index += 1) {
    const first = heap.first();
    assert.ok(first);
    heap.remove(first);
    heap.add(counted(next(1e9), 100_000 + index));
  }
  // The heap has 17 levels. Per level, a removal makes two comparisons and an insertion makes one. Each comparison
  // reads `dueMs` up to four times.
  assert.ok(reads / 1000 < 17 * 12, `${reads / 1000} reads per item`);
});
