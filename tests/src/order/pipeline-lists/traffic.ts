/** A stream with copies under new numbers, and the invariants of the messages that `pipeline` forwards from it. */
import type { Attributes } from '#shared/core/message.ts';

export const MAX_REPEATS = 50;

export const ENVIRONMENT = {
  GOOGLE_CLOUD_PROJECT: 'demo-project',
  TARGET_TOPIC: 'target',
  DEAD_LETTER_TOPIC: 'dead-letters',
  SOURCE_TOPIC: 'source',
  SOURCE_SUBSCRIPTION: 'in-sub',
  RETURN_TOPIC: 'return',
  RETURN_SUBSCRIPTION: 'return',
  DELAY_QUEUE: 'later',
  TASKS_LOCATION: 'us-central1',
};

export type Invariant =
  | 'nothing is lost'
  | 'first publishes are in order'
  | 'a failure repeats at most 50 messages'
  | 'an old number never repeats alone'
  | 'the fencing token never falls'
  | 'a copy under a new number is dropped';

export type Violation = Readonly<{ invariant: Invariant; detail: string }>;

/** Every tenth message is a copy. Its original is alternately in the same list and in an earlier list. */
function originalOf(number: number): number {
  if (number % 10 !== 7) return number;
  return number % 20 === 17 && number > 60 ? number - 61 : number - 3;
}

export const streamOf = (length: number): readonly Readonly<{ data: Buffer; attributes: Attributes }>[] =>
  Array.from({ length }, (_, index) => {
    const dedupId = `event-${originalOf(index + 1)}`;
    return {
      data: Buffer.from(dedupId),
      attributes: { sequenceKey: 'k', sequence: String(index + 1), dedupId },
    };
  });

/** `forwarded` has the attributes of each message that the target topic has stored, in that order. */
export function findViolations(length: number, forwarded: readonly Attributes[]): Violation[] {
  const violations: Violation[] = [];
  const check = (holds: boolean, invariant: Invariant, detail: string): void => {
    if (!holds) violations.push({ invariant, detail });
  };
  const originals = Array.from({ length }, (_, index) => index + 1).filter((one) => originalOf(one) === one);
  const missing = new Set(originals);
  let previous = { position: -1, token: 0n };
  let highestPosition = -1;
  for (const { sequence, dedupId, fencingToken = '0' } of forwarded) {
    const [position, token] = [originals.indexOf(Number(sequence)), BigInt(fencingToken)];
    const detail = `${sequence} follows ${originals[previous.position]}`;
    const isOriginal = position >= 0 && dedupId === `event-${sequence}`;
    check(isOriginal, 'a copy under a new number is dropped', `${sequence} has ${dedupId}`);
    if (!isOriginal) continue;
    if (missing.delete(Number(sequence)))
      check(position === highestPosition + 1, 'first publishes are in order', detail);
    else check(highestPosition - position < MAX_REPEATS, 'a failure repeats at most 50 messages', detail);
    if (previous.position < highestPosition)
      check(position <= previous.position + 1, 'an old number never repeats alone', detail);
    // A subscriber can only tell a repeat from a late message by its higher token.
    const minToken = position > previous.position ? previous.token : previous.token + 1n;
    check(token >= minToken, 'the fencing token never falls', detail);
    previous = { position, token };
    highestPosition = Math.max(highestPosition, position);
  }
  check(missing.size === 0, 'nothing is lost', [...missing].join(' '));
  const ending = `the stream ends with ${originals[previous.position]}`;
  check(previous.position === highestPosition, 'an old number never repeats alone', ending);
  return violations;
}
