/**
 * Reserves a handler's whole timeout. A number starts only if its lease and its host both have that much time left.
 * A delivery that has waited too long is held, and a later delivery or a wake-up runs it.
 */
import { TransientError } from '../../core/errors.ts';

export type HandlerTime = Readonly<{
  /** The time that must be left when a number starts. */
  reservedMs: number;
  /** Added to the deadline of a numbered delivery. */
  waitMs: number;
  /**
   * Whether deliveries that wait for slow handlers fill the receiver while handler slots are free. Those deliveries are
   * then held early, so that other streams' messages can arrive.
   */
  isCongested(): boolean;
}>;

/** The handler was not called. Its batch ends without a failure, and the stream plans again. */
export class NotStartedError extends TransientError {
  constructor() {
    super('STREAM_BUSY', 'Too little time was left to start the handler.');
  }
}

/** Halfway to the deadline, or earlier if the handler needs more than the second half. Times are monotonic. */
export const latestStart = (
  beganAt: number,
  deadline: number,
  handlerTime: HandlerTime | undefined,
): number => Math.min((beganAt + deadline) / 2, deadline - (handlerTime?.reservedMs ?? 0));
