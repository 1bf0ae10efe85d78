/** In-memory counters for tests. After a restart they begin at 1 with a new epoch. */
import { type Counter, type CounterStore, applyNumberRequest } from './counter-store.ts';

/**
 * Creates an in-memory store for `sequencer`. Its counters are lost when the process exits.
 *
 * @example
 * const numbers = sequencer(memoryCounters());
 */
export function memoryCounters(): CounterStore {
  const counters = new Map<string, Counter>();
  return {
    async take(key, request) {
      const { range, counter } = applyNumberRequest(counters.get(key), request);
      if (counter !== undefined) counters.set(key, counter);
      return range;
    },
  };
}
