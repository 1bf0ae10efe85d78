import { TransientError } from '../core/errors.ts';

/**
 * Asks `retryLater` to return a message after `delayMs`, with `slot` as its `throttleSlot`. It has no `retryAfterMs`,
 * or a receiver would hold the message for the whole wait if its task could not be created.
 */
export class ThrottledError extends TransientError {
  readonly slot: string;
  readonly delayMs: number;

  constructor(slot: string, delayMs: number) {
    super('THROTTLED', 'The message must wait for its slot under the rate limit.');
    this.slot = slot;
    this.delayMs = delayMs;
  }
}
