/**
 * Handles consecutive messages of a stream together, so that they share their calls to Pub/Sub and to the claim store.
 * Only `fifo` and `pipeline` have a list handler. It is a shortcut, and leaves every unusual message to their handler.
 */
import type { Context } from './handler.ts';
import type { Message } from './message.ts';
import type { Outcome } from './outcome.ts';

/** `within` runs in the async context of the message's trace. */
export type ListedMessage = Readonly<{
  message: Message;
  context: Context;
  within<Result>(work: () => Result): Result;
}>;

/**
 * Returns the outcomes of the list's first messages, of which only the last may be a failure. A message without an
 * outcome counts as not started. It must not have been published, unless it follows a failure.
 */
export type ListHandler = (list: readonly ListedMessage[]) => Promise<readonly Outcome[]>;

export type ListForwarding = Readonly<{
  handler: ListHandler;
  /** Whether the message needs the ordinary handler, for example because it has expired. */
  excludes?: ((message: Message, nowMs: number) => boolean) | undefined;
}>;
