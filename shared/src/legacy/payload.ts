/** Deprecated root exports for payload stores. */
import * as lazy from '../payload/lazy-payloads.ts';
import * as memory from '../payload/memory.ts';
import type { PayloadStore } from '../payload/payload-store.ts';
import { addSignalSweep, type WithSignalSweep } from './payload-sweep.ts';

/** @deprecated Use `PayloadStore` from `pubsub-guarantees/payload`. */
export type PayloadRoom = WithSignalSweep & PayloadStore;

/** @deprecated Import it from `pubsub-guarantees/payload`. */
export function lazyPayloads(load: () => Promise<PayloadStore>): PayloadRoom {
  return addSignalSweep(lazy.lazyPayloads(load));
}

/** @deprecated Import it from `pubsub-guarantees/testing`. */
export type MemoryPayloads = WithSignalSweep & memory.MemoryPayloads;

/** @deprecated Import it from `pubsub-guarantees/testing`. */
export function memoryPayloads(options?: Parameters<typeof memory.memoryPayloads>[0]): MemoryPayloads {
  return addSignalSweep(memory.memoryPayloads(options));
}
