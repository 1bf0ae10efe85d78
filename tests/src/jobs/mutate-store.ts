/** Wraps a job store to inject a bug: it either ignores the grace period for expired leases, or never renews leases. */
import type { MemoryJobs } from '#shared/jobs/memory/index.ts';

export function mutateStore(
  store: MemoryJobs,
  way: Readonly<{ renews?: false; ignoresGrace?: true }>,
): MemoryJobs {
  if (way.ignoresGrace) return { ...store, rescue: (limit) => store.rescue(limit) };
  if (way.renews !== false) return store;
  return {
    ...store,
    // Reports the leases as renewed without renewing them.
    async exchange(owner, call, what) {
      const answer = await store.exchange(owner, call, { ...what, renew: [] });
      return { ...answer, renewed: what.renew.map(() => ({ kind: 'renewed', cancelAsked: false })) };
    },
  };
}
