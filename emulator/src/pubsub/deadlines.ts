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
const TAKEN = -2;

export const alarm = (due: () => void): Alarm => ({ at: 0, index: UNSET, serial: 0, due });

export type Deadlines = Readonly<{
  /** Sets the alarm, or reschedules it if it is already set. */
  set(item: Alarm, at: number): void;
  remove(item: Alarm): void;
  /** Returns the number of alarms that are set. */
  size(): number;
  /** Removes all alarms and stops the timer. */
  close(): void;
}>;

/** `afterDue` is called once after each batch of alarms fires. */
export function createDeadlines(clock: Clock, afterDue: () => void): Deadlines {
  const heap: Alarm[] = [];
  let armed: { at: number; cancel: Cancel } | undefined;
  let closed = false;
  let serial = 0;

  const before = (a: Alarm, b: Alarm): boolean => a.at < b.at || (a.at === b.at && a.serial < b.serial);

  const place = (item: Alarm, index: number): void => {
    heap[index] = item;
    item.index = index;
  };
  const up = (item: Alarm, from: number): void => {
    let index = from;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      const above = heap[parent];
      if (above === undefined || before(above, item)) break;
      place(above, index);
      index = parent;
    }
    place(item, index);
  };
  const down = (item: Alarm, from: number): void => {
    let index = from;
    for (;;) {
      const left = 2 * index + 1;
      const a = heap[left];
      const b = heap[left + 1];
      const below = a !== undefined && b !== undefined && before(b, a) ? b : a;
      if (below === undefined || before(item, below)) break;
      const next = below.index;
      place(below, index);
      index = next;
    }
    place(item, index);
  };
  const remove = (item: Alarm): void => {
    const { index } = item;
    item.index = UNSET;
    if (index < 0) return;
    const last = heap.pop();
    if (last !== undefined && last !== item) {
      last.index = index;
      up(last, index);
      down(last, last.index);
    }
    // If other alarms remain, the timer is left to fire early. That is cheaper than rescheduling it on every ack.
    if (heap.length === 0) disarm();
  };
  const disarm = (): void => {
    armed?.cancel();
    armed = undefined;
  };
  const arm = (): void => {
    const first = heap[0];
    if (first === undefined || closed) return;
    if (armed !== undefined && armed.at <= first.at) return;
    disarm();
    armed = { at: first.at, cancel: clock.after(Math.max(first.at - clock.now(), 0), fire) };
  };
  const fire = (): void => {
    armed = undefined;
    // Read the time only once, so that an alarm that reschedules itself cannot keep the loop running.
    const now = clock.now();
    const due: Alarm[] = [];
    for (let first = heap[0]; first !== undefined && first.at <= now; first = heap[0]) {
      remove(first);
      first.index = TAKEN;
      due.push(first);
    }
    for (const item of due) {
      // An earlier alarm in this batch may have removed or rescheduled this alarm.
      if (item.index !== TAKEN || closed) continue;
      item.index = UNSET;
      item.due();
    }
    arm();
    if (due.length > 0) afterDue();
  };

  return {
    set(item, at) {
      if (closed) return;
      remove(item);
      item.at = at;
      item.serial = serial++;
      heap.push(item);
      up(item, heap.length - 1);
      arm();
    },
    remove,
    size: () => heap.length,
    close() {
      closed = true;
      disarm();
      for (const item of heap) item.index = UNSET;
      heap.length = 0;
    },
  };
}
