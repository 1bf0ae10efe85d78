/** Test helpers for this folder, including a claim document store with injectable network faults. */
import type { Clock } from '#shared/core/clock.ts';
import { storeUnavailable } from '#shared/core/errors.ts';
import { type NetworkFault, send } from '#shared/testing/engine/faults.ts';
import type { ClaimDocuments } from '#shared/dedup/document-claims.ts';

type Method = 'create' | 'read' | 'update' | 'remove';
export type Call = Readonly<{ method: Method; detail: string; key: string; number: number }>;

/**
 * Wraps a claim store with injected network faults. `plan` chooses the fault for each call. The returned `calls` array
 * logs each call, such as `create claim`, `update done` or `read`.
 */
export function faultyDocuments(
  inner: ClaimDocuments,
  clock: Clock,
  plan: (call: Call) => NetworkFault | undefined,
): ClaimDocuments & Readonly<{ calls: readonly string[] }> {
  const calls: string[] = [];
  const ask = <Value>(
    method: Method,
    detail: string,
    key: string,
    apply: () => Promise<Value>,
  ): Promise<Value> => {
    calls.push(detail === '' ? method : `${method} ${detail}`);
    return send(clock, plan({ method, detail, key, number: calls.length }), apply, storeUnavailable);
  };
  return {
    calls,
    create: (key, write) => ask('create', write.kind, key, () => inner.create(key, write)),
    read: (key) => ask('read', '', key, () => inner.read(key)),
    update: (key, revision, write) =>
      ask('update', write.kind, key, () => inner.update(key, revision, write)),
    remove: (key, revision) => ask('remove', '', key, () => inner.remove(key, revision)),
    tokenOf: (revision) => inner.tokenOf(revision),
  };
}

/** Returns a promise and a function that resolves it. */
export function gate(): Readonly<{ opened: Promise<void>; open(): void }> {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open: () => open() };
}
