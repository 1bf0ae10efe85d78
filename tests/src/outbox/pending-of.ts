/** Returns up to `limit` due rows from each shard, oldest first within a shard. */
import type { PendingRow, RelayStore } from '#shared/outbox/outbox-store.ts';

export async function pendingOf(
  store: RelayStore,
  fromMs = 0,
  limit = 1_000,
): Promise<readonly PendingRow[]> {
  const shards = Array.from({ length: store.shards }, (_, shard) =>
    store.pending(shard, fromMs, undefined, limit),
  );
  return (await Promise.all(shards)).flatMap(({ rows }) => rows);
}
