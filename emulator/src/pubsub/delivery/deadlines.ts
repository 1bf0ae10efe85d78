/**
 * Schedules many alarms, such as ack deadlines and backoffs, on a single clock timer.
 *
 * Setting, moving or removing an alarm costs O(log n). A removed alarm is fully deleted, so memory does not grow with
 * the number of messages that are acknowledged in time.
 */
import type { Cancel, Clock } from '../../time/clock.ts';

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

const UNSET_INDEX = -1;
const FIRING_INDEX = -2;

export const createAlarm = (onDue: () => void): Alarm => ({
  at: 0,
  index: UNSET_INDEX,
  serial: 0,
  due: onDue,
});

export type Deadlines = Readonly<{
  /** Sets the alarm, or reschedules it if it is already set. */
  set(alarm: Alarm, atMs: number): void;
  remove(alarm: Alarm): void;
  /** Returns the number of alarms that are set. */
  size(): number;
  /** Removes all alarms and stops the timer. */
  close(): void;
}>;

/** `afterDue` is called once after each batch of alarms fires. */
export function createDeadlines(clock: Clock, afterDue: () => void): Deadlines {
  const heap: Alarm[] = [];
  let activeTimer: { at: number; cancel: Cancel } | undefined;
  let isClosed = false;
  let nextSerial = 0;

  const isEarlier = (a: Alarm, b: Alarm): boolean => a.at < b.at || (a.at === b.at && a.serial < b.serial);

  const storeAt = (alarm: Alarm, index: number): void => {
    heap[index] = alarm;
    alarm.index = index;
  };
  const siftUp = (alarm: Alarm, startIndex: number): void => {
    let index = startIndex;
    while (index > 0) {
      const parentIndex = (index - 1) >> 1;
      const parentAlarm = heap[parentIndex];
      if (parentAlarm === undefined || isEarlier(parentAlarm, alarm)) break;
      storeAt(parentAlarm, index);
      index = parentIndex;
    }
    storeAt(alarm, index);
  };
  const siftDown = (alarm: Alarm, startIndex: number): void => {
    let index = startIndex;
    for (;;) {
      const leftIndex = 2 * index + 1;
      const leftChild = heap[leftIndex];
      const rightChild = heap[leftIndex + 1];
      const earlierChild =
        leftChild !== undefined && rightChild !== undefined && isEarlier(rightChild, leftChild)
          ? rightChild
          : leftChild;
      if (earlierChild === undefined || isEarlier(alarm, earlierChild)) break;
      const next = earlierChild.index;
      storeAt(earlierChild, index);
      index = next;
    }
    storeAt(alarm, index);
  };
  const remove = (alarm: Alarm): void => {
    const { index } = alarm;
    alarm.index = UNSET_INDEX;
    if (index < 0) return;
    const lastAlarm = heap.pop();
    if (lastAlarm !== undefined && lastAlarm !== alarm) {
      lastAlarm.index = index;
      siftUp(lastAlarm, index);
      siftDown(lastAlarm, lastAlarm.index);
    }
    // If other alarms remain, the timer is left to fire early. That is cheaper than rescheduling it on every ack.
    if (heap.length === 0) stopTimer();
  };
  const stopTimer = (): void => {
    activeTimer?.cancel();
    activeTimer = undefined;
  };
  const startTimer = (): void => {
    const earliestAlarm = heap[0];
    if (earliestAlarm === undefined || isClosed) return;
    if (activeTimer !== undefined && activeTimer.at <= earliestAlarm.at) return;
    stopTimer();
    activeTimer = {
      at: earliestAlarm.at,
      cancel: clock.after(Math.max(earliestAlarm.at - clock.now(), 0), fireDueAlarms),
    };
  };
  const fireDueAlarms = (): void => {
    activeTimer = undefined;
    // Read the time only once, so that an alarm that reschedules itself cannot keep the loop running.
    const now = clock.now();
    const dueAlarms: Alarm[] = [];
    for (
      let earliestAlarm = heap[0];
      earliestAlarm !== undefined && earliestAlarm.at <= now;
      earliestAlarm = heap[0]
    ) {
      remove(earliestAlarm);
      earliestAlarm.index = FIRING_INDEX;
      dueAlarms.push(earliestAlarm);
    }
    for (const alarm of dueAlarms) {
      // An earlier alarm in this batch may have removed or rescheduled this alarm.
      if (alarm.index !== FIRING_INDEX || isClosed) continue;
      alarm.index = UNSET_INDEX;
      alarm.due();
    }
    startTimer();
    if (dueAlarms.length > 0) afterDue();
  };

  return {
    set(alarm, atMs) {
      if (isClosed) return;
      remove(alarm);
      alarm.at = atMs;
      alarm.serial = nextSerial++;
      heap.push(alarm);
      siftUp(alarm, heap.length - 1);
      startTimer();
    },
    remove,
    size: () => heap.length,
    close() {
      isClosed = true;
      stopTimer();
      for (const alarm of heap) alarm.index = UNSET_INDEX;
      heap.length = 0;
    },
  };
}
