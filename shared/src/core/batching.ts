/** State that receivers and middleware share with `batched`, without importing it. */
import { ConfigError } from './errors.ts';
import { traitsOf } from './traits.ts';

/** A symbol key survives the copies that stages make of a context, and stays out of the public type. */
export const RECEIVER_STATE_KEY = Symbol('receiver');

/** The limits that keep a pull receiver from filling a batch. */
export type ReceiverState = Readonly<{ concurrency: number; closing: AbortSignal }>;

/** Throws ConfigError if `handler` is a batch handler. `stage` completes "cannot be combined with …". */
export function rejectBatches(handler: object, stage: string): void {
  if (!traitsOf(handler).isBatch) return;
  throw new ConfigError(
    'INVALID_OPTION',
    `Batches cannot be combined with ${stage}, which handles each message separately. Remove one of the two.`,
  );
}
