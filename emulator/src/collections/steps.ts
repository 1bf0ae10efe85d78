/**
 * Runs long computations without stalling the event loop, which all three servers share. A generator yields wherever it
 * can be interrupted, and its caller decides whether to let other work run at those points.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';

/** An interruptible computation that returns a `T`. Each step should take well under a millisecond. */
export type Steps<T = void> = Generator<void, T, void>;

/**
 * How long a computation may block the event loop at a time. A client's call takes several event loop turns, and each
 * turn can be delayed by this much.
 */
const TIME_SLICE_MS = 5;

export function runAtOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

export async function runInTurns<T>(steps: Steps<T>): Promise<T> {
  for (;;) {
    const sliceEndMs = performance.now() + TIME_SLICE_MS;
    do {
      const step = steps.next();
      if (step.done) return step.value;
    } while (performance.now() < sliceEndMs);
    await nextTurn();
  }
}

export type CallAdmission = Readonly<{
  /** Returns undefined if the call can start immediately, or else a promise to await. Calls start in arrival order. */
  enter(): Promise<void> | undefined;
  waiting(): number;
}>;

/**
 * Spreads a burst of calls over several event loop turns. Otherwise one turn would handle every call that is buffered
 * in the sockets.
 */
export function createCallAdmission(callsPerTurn: number): CallAdmission {
  const waitingCalls: (() => void)[] = [];
  let admittedThisTurn = 0;
  function admitNext(): void {
    const next = waitingCalls.splice(0, callsPerTurn);
    admittedThisTurn = next.length;
    if (admittedThisTurn > 0) setImmediate(admitNext);
    for (const startCall of next) startCall();
  }
  return {
    enter() {
      if (admittedThisTurn === callsPerTurn) return new Promise((startCall) => waitingCalls.push(startCall));
      if (admittedThisTurn++ === 0) setImmediate(admitNext);
      return undefined;
    },
    waiting: () => waitingCalls.length,
  };
}

/** Runs `action` for each item, one item per step. */
export function* forEach<T>(items: Iterable<T>, action: (item: T) => unknown): Steps {
  for (const item of items) {
    action(item);
    yield;
  }
}

/** Like `map`, for a conversion function that is itself interruptible. */
export function* mapSteps<T, U>(
  items: readonly T[],
  convert: (item: T, index: number) => Steps<U>,
): Steps<U[]> {
  const convertedItems: U[] = [];
  for (const [index, item] of items.entries()) convertedItems.push(yield* convert(item, index));
  return convertedItems;
}

/** The number of items that one step of a sort handles. */
const ITEMS_PER_SORT_STEP = 64;

/** An interruptible, stable merge sort. The items must not change while it runs. */
export function* sort<T extends object>(items: readonly T[], compare: (a: T, b: T) => number): Steps<T[]> {
  yield;
  if (items.length <= ITEMS_PER_SORT_STEP) return items.toSorted(compare);
  const middle = items.length >> 1;
  const left = yield* sort(items.slice(0, middle), compare);
  const right = yield* sort(items.slice(middle), compare);
  const mergedItems = left.concat(right);
  // When the left half is exhausted, the rest of the right half is already in position.
  for (let leftIndex = 0, rightIndex = 0, a = left[0]; a !== undefined; a = left[leftIndex]) {
    const b = right[rightIndex];
    if (b !== undefined && compare(b, a) < 0) mergedItems[leftIndex + rightIndex++] = b;
    else mergedItems[rightIndex + leftIndex++] = a;
    if ((leftIndex + rightIndex) % ITEMS_PER_SORT_STEP === 0) yield;
  }
  return mergedItems;
}
