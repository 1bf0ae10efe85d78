/** The deprecated `sweep(signal)` of payload stores. */
import type { PayloadStore } from '../payload/payload-store.ts';

/** @deprecated Use the result of `sweep({ signal })`, where `removed` is `done`. */
export type PayloadSweep = Readonly<{ removed: number; failed: number }>;

export type WithSignalSweep = Readonly<{
  /** @deprecated Call `sweep({ signal })`. */
  sweep(signal: AbortSignal): Promise<PayloadSweep>;
}>;

/** Replaces `sweep` on `store` itself. A call with a context returns exactly the current result. */
export function addSignalSweep<Store extends PayloadStore>(store: Store): WithSignalSweep & Store {
  const originalSweep = store.sweep;
  const sweep = async (context: AbortSignal | Parameters<typeof originalSweep>[0]): Promise<object> => {
    if (!(context instanceof AbortSignal)) return originalSweep(context);
    const { done, failed } = await originalSweep({ signal: context });
    return { removed: done, failed };
  };
  return Object.assign(store, { sweep } as WithSignalSweep);
}
