/** Turns whatever a user's handler returns into an outcome. */
import { ack, isOutcome, type Outcome } from '../core/outcome.ts';

export const toOutcome = (result: unknown): Outcome => (isIntendedOutcome(result) ? result : ack());

/** A handler such as `(message) => save(message.json())` may return the user's own record with a `kind`. */
function isIntendedOutcome(value: unknown): value is Outcome {
  if (!isOutcome(value)) return false;
  const [requiredKey, ...optionalKeys] = value.kind === 'ack' ? ['reason', 'publish'] : ['error', 'after'];
  return (
    requiredKey in value &&
    Object.keys(value).every((key) => ['kind', requiredKey, ...optionalKeys].includes(key))
  );
}
