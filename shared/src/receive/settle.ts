/** The only place where an outcome becomes an ack or a nack. */
import { isOutcome, type Outcome } from '../core/outcome.ts';
import { optionError } from '../core/errors.ts';

/**
 * Returns whether to ack or nack a message with this outcome. An unconfirmed dead letter is a nack, and so is an
 * outcome that still has messages to publish. Throws ConfigError `INVALID_OPTION` if the argument is not an outcome.
 *
 * @example
 * const answer = settle(ack()); // 'ack'
 */
export function settle(outcome: Outcome): 'ack' | 'nack' {
  if (!isOutcome(outcome)) throw optionError('outcome', outcome, 'an outcome, for example ack()');
  switch (outcome.kind) {
    case 'ack':
      return isPublished(outcome) ? 'ack' : 'nack';
    case 'deadLetter':
      return outcome.published === true ? 'ack' : 'nack';
    case 'retry':
      return 'nack';
  }
}

/** `publishing` removes the messages that it has published. A JavaScript handler may have set any value. */
export function isPublished({ publish = [] }: Outcome & { kind: 'ack' }): boolean {
  return Array.isArray(publish) && publish.length === 0;
}
