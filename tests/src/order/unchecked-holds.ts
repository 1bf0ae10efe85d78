/** Adds the writes of release 0.15.0 with `fastHold` to a simulated process. */
import { holdUnchecked } from '#shared/fixtures/stream-samples.ts';
import { isHeldInline } from '#shared/order/stream/inline-holds.ts';
import type { Process } from '#shared/testing/engine/process.ts';
import type { Store } from './faulty-store.ts';
import type { Place } from './places.ts';

/** If a commit that only holds messages is rejected, stores those messages in `target` whatever its version is. */
export const withUncheckedHolds = (store: Store, target: Store, call: Process<Place>['call']): Store => ({
  ...store,
  async commit(ref, seen, change) {
    const version = await store.commit(ref, seen, change);
    const { inline = [], ...fields } = change.patch;
    const create = [...inline, ...(change.create ?? [])].filter(
      ({ number }) => !isHeldInline(seen.state, number),
    );
    const onlyHolds = Object.keys(fields).join() === 'held,commit' && create.every(({ payload }) => !payload);
    if (version === undefined && onlyHolds && create.length > 0) {
      const { epoch, readyAt } = seen.state;
      const { nowMs } = await target.read(ref);
      const options = { epoch, readyAt: Math.min(readyAt ?? nowMs, nowMs) };
      await call('hold', () => holdUnchecked(target, ref, create, options));
    }
    return version;
  },
});
