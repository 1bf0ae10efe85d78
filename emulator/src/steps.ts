/**
 * Long computations that do not stall the event loop, which all three servers share. A generator yields wherever it may be
 * interrupted, and its caller decides whether other work runs there.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';

/** A computation of a `T`. One step should take well under a millisecond. */
export type Steps<T = void> = Generator<void, T, void>;

/** How long a computation keeps the event loop. A call of a client takes several turns, and waits this long in each. */
const SLICE_MS = 5;

export function runAtOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

export async function runInTurns<T>(steps: Steps<T>): Promise<T> {
  for (;;) {
    const end = performance.now() + SLICE_MS;
    do {
      const step = steps.next();
      if (step.done) return step.value;
    } while (performance.now() < end);
    await nextTurn();
  }
}

export type Admission = Readonly<{
  /** Undefined when the call may begin at once. Calls begin in the order in which they asked. */
  enter(): Promise<void> | undefined;
  waiting(): number;
}>;

/** Spreads a burst of calls over turns of the event loop, which would otherwise handle all that its sockets hold. */
export function admission(perTurn: number): Admission {
  const queue: (() => void)[] = [];
  let admitted = 0;
  function admitNext(): void {
    const next = queue.splice(0, perTurn);
    admitted = next.length;
    if (admitted > 0) setImmediate(admitNext);
    for (const begin of next) begin();
  }
  return {
    enter() {
      if (admitted === perTurn) return new Promise((begin) => queue.push(begin));
      if (admitted++ === 0) setImmediate(admitNext);
      return undefined;
    },
    waiting: () => queue.length,
  };
}

/** One step for each item. */
export function* forEach<T>(items: Iterable<T>, act: (item: T) => unknown): Steps {
  for (const item of items) {
    act(item);
    yield;
  }
}

/** `map` with a function that takes steps of its own. */
export function* mapSteps<T, U>(
  items: readonly T[],
  convert: (item: T, index: number) => Steps<U>,
): Steps<U[]> {
  const converted: U[] = [];
  for (const [index, item] of items.entries()) converted.push(yield* convert(item, index));
  return converted;
}

/** Items that one step of a sort handles. */
const SORTED_AT_ONCE = 64;

/** A stable merge sort. The items must not change meanwhile. */
export function* sort<T extends object>(items: readonly T[], compare: (a: T, b: T) => number): Steps<T[]> {
  yield;
  if (items.length <= SORTED_AT_ONCE) return items.toSorted(compare);
  const middle = items.length >> 1;
  const left = yield* sort(items.slice(0, middle), compare);
  const right = yield* sort(items.slice(middle), compare);
  const merged = left.concat(right);
  // When the left half is used up, the rest of the right half is in its place already.
  for (let l = 0, r = 0, a = left[0]; a !== undefined; a = left[l]) {
    const b = right[r];
    if (b !== undefined && compare(b, a) < 0) merged[l + r++] = b;
    else merged[r + l++] = a;
    if ((l + r) % SORTED_AT_ONCE === 0) yield;
  }
  return merged;
}
