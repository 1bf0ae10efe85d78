/**
 * Schedules many alarms, such as ack deadlines and backoffs, on a single clock timer.
 *
 * Setting, moving or removing an alarm costs O(log n). A removed alarm is fully deleted, so memory does not grow with
 * the number of messages that are acknowledged in time.
 */
import type { Cancel, Clock } from '../clock.ts';

export type Alarm = {
  /** The due time in milliseconds since the epoch. Only valid while the alarm is set. */
  at: number;
  /**
   * The index in the heap. It is -1 if the alarm is not set, and -2 if it has been removed from the heap to be fired.
   */
  index: number;
  /** Breaks ties: if two alarms have the same time, the alarm that was set first fires first. */
  serial: number;
  readonly due: () => void;
};

const UNSET = -1;
const FIRING = -2;

export const createAlarm = (due: () => void): Alarm => ({ at: 0, index: UNSET, serial: 0, due });

export type Deadlines = Readonly<{
  /** Sets the alarm, or reschedules it if it is already set. */
  set(item: Alarm, atMs: number): void;
  remove(item: Alarm): void;
  /** Returns the number of alarms that are set. */
  size(): number;
  /** Removes all alarms and stops the timer. */
  close(): void;
}>;

/** `afterDue` is called once after each batch of alarms fires. */
export function createDeadlines(clock: Clock, afterDue: () => void): Deadlines {
  const heap: Alarm[] = [];
  let activeTimer: { at: number; cancel: Cancel } | undefined;
  let closed = false;
  let serial = 0;

  const isEarlier = (a: Alarm, b: Alarm): boolean => a.at < b.at || (a.at === b.at && a.serial < b.serial);

  const storeAt = (item: Alarm, index: number): void => {
    heap[index] = item;
    item.index = index;
  };
  const siftUp = (item: Alarm, from: number): void => {
    let index = from;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      const parentAlarm = heap[parent];
      if (parentAlarm === undefined || isEarlier(parentAlarm, item)) break;
      storeAt(parentAlarm, index);
      index = parent;
    }
    storeAt(item, index);
  };
  const siftDown = (item: Alarm, from: number): void => {
    let index = from;
    for (;;) {
      const left = 2 * index + 1;
      const a = heap[left];
      const b = heap[left + 1];
      const earlierChild = a !== undefined && b !== undefined && isEarlier(b, a) ? b : a;
      if (earlierChild === undefined || isEarlier(item, earlierChild)) break;
      const next = earlierChild.index;
      storeAt(earlierChild, index);
      index = next;
    }
    storeAt(item, index);
  };
  const remove = (item: Alarm): void => {
    const { index } = item;
    item.index = UNSET;
    if (index < 0) return;
    const last = heap.pop();
    if (last !== undefined && last !== item) {
      last.index = index;
      siftUp(last, index);
      siftDown(last, last.index);
    }
    // If other alarms remain, the timer is left to fire early. That is cheaper than rescheduling it on every ack.
    if (heap.length === 0) stopTimer();
  };
  const stopTimer = (): void => {
    activeTimer?.cancel();
    activeTimer = undefined;
  };
  const startTimer = (): void => {
    const first = heap[0];
    if (first === undefined || closed) return;
    if (activeTimer !== undefined && activeTimer.at <= first.at) return;
    stopTimer();
    activeTimer = { at: first.at, cancel: clock.after(Math.max(first.at - clock.now(), 0), fire) };
  };
  const fire = (): void => {
    activeTimer = undefined;
    // Read the time only once, so that an alarm that reschedules itself cannot keep the loop running.
    const now = clock.now();
    const due: Alarm[] = [];
    for (let first = heap[0]; first !== undefined && first.at <= now; first = heap[0]) {
      remove(first);
      first.index = FIRING;
      due.push(first);
    }
    for (const item of due) {
      // An earlier alarm in this batch may have removed or rescheduled this alarm.
      if (item.index !== FIRING || closed) continue;
      item.index = UNSET;
      item.due();
    }
    startTimer();
    if (due.length > 0) afterDue();
  };

  return {
    set(item, atMs) {
      if (closed) return;
      remove(item);
      item.at = atMs;
      item.serial = serial++;
      heap.push(item);
      siftUp(item, heap.length - 1);
      startTimer();
    },
    remove,
    size: () => heap.length,
    close() {
      closed = true;
      stopTimer();
      for (const item of heap) item.index = UNSET;
      heap.length = 0;
    },
  };
}
