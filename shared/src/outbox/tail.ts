/**
 * Publishes a single row that a database trigger has reported, so that the row need not wait for a pass.
 *
 * A live writer publishes its own rows, so this waits until `graceMs` after the commit. It then takes over the writer's
 * lease, which a crashed writer never releases. A slow writer causes a duplicate with the same `dedupId`. Duplicate or
 * late events find nothing to do.
 *
 * Publishing immediately would duplicate most messages, and waiting for the writer's lease would be little faster than
 * the sweep.
 */
import { sleep } from '../core/clock.ts';
import { publishUnordered, type UnorderedResult } from './unordered-rows.ts';
import type { StreamPosition } from './rows.ts';
import type { DrainPorts } from './stream-lease.ts';

/**
 * The result for one row. `sent`: it was published. `left`: there was nothing to do, or another process or a later pass
 * will publish it. `failed`: a publish or store call failed, and the row will be retried.
 */
export type Tailed = UnorderedResult;

/** Takes at most the grace period plus the publishes and store calls. Rejects if the store is unavailable. */
export async function publishTriggeredRow(
  ports: DrainPorts,
  id: string,
  graceMs: number,
  flush: (place: StreamPosition) => Promise<Tailed>,
): Promise<Tailed> {
  const { store, clock } = ports;
  const rowStatus = await store.look(id);
  if (!rowStatus?.isSelected) return 'left';
  // An unordered row's lease shows whether its writer will publish it. For a stream that is unknown, so assume it will.
  const hasWriter = rowStatus.place !== undefined || rowStatus.isWriters;
  const remainingGraceMs = Math.min(graceMs, rowStatus.createdMs + graceMs - rowStatus.nowMs);
  const shouldWait = hasWriter && remainingGraceMs > 0;
  if (shouldWait) await sleep(clock, remainingGraceMs);
  if (rowStatus.place === undefined) return publishUnordered(ports, id, { fromWriter: true });
  if (shouldWait && !(await store.look(id))?.isSelected) return 'left';
  return flush(rowStatus.place);
}
