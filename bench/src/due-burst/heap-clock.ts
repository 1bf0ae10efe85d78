/** A virtual clock for 100,000 timers. The test kit's clock scans all its timers to fire one. */
import { setImmediate as flushPromises } from 'node:timers/promises';
import { createHeap, type HeapItem } from '../../../emulator/src/collections/heap.ts';
import type { Clock } from '../../../shared/src/core/clock.ts';

export type HeapClock = Clock & Readonly<{ advanceTo(endMs: number): Promise<void> }>;

export function heapClock(startMs: number): HeapClock {
  const timers = createHeap<HeapItem & { callback(): void }>();
  let nowMs = startMs;
  let sequence = 0;
  return {
    now: () => nowMs,
    monotonic: () => nowMs - startMs,
    after(milliseconds, callback) {
      const dueMs = nowMs + Math.max(0, Math.ceil(milliseconds));
      const timer = { dueMs, sequence: sequence++, place: -1, callback };
      timers.add(timer);
      return () => timers.remove(timer);
    },
    async advanceTo(endMs) {
      await flushPromises();
      for (let timer = timers.first(); timer !== undefined && timer.dueMs <= endMs; timer = timers.first()) {
        timers.remove(timer);
        nowMs = timer.dueMs;
        timer.callback();
        if (timers.first()?.dueMs !== nowMs) await flushPromises();
      }
      nowMs = Math.max(nowMs, endMs);
    },
  };
}
