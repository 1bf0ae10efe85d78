/**
 * Limits the concurrent sweep queries of one client, across its subscribers. Google's client opens another connection
 * for every 100 concurrent calls, and closes it when they end.
 */
import { Slots } from '../async/slots.ts';
import type { Calls } from './calls.ts';

const MAX_SWEEP_QUERIES = 32;
/** The limit only saves connections, so a query that has waited this long runs without a slot. */
const MAX_WAIT_MS = 10_000;
const slotsByClient = new WeakMap<object, Slots>();

/** Returns a version of `calls.call` that first waits for one of the client's slots. */
export function limitSweepQueries(client: object, calls: Calls): Calls['call'] {
  const slots = slotsByClient.get(client) ?? new Slots(MAX_SWEEP_QUERIES);
  slotsByClient.set(client, slots);
  const waitForSlot = (): Promise<boolean> => {
    const controller = new AbortController();
    const cancelTimeout = calls.clock.after(MAX_WAIT_MS, () => controller.abort());
    return slots.wait(controller.signal).finally(cancelTimeout);
  };
  return async (name, query) => {
    const hasSlot = slots.tryTake() || (await waitForSlot());
    try {
      return await calls.call(name, query);
    } finally {
      if (hasSlot) slots.free();
    }
  };
}
