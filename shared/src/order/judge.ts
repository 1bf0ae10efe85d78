/** Step 2 of the plan: decides for each delivery whether it is new, a repeat or invalid. Pure. */
import { identifierHash } from '../core/hash.ts';
import { leaseLost, PermanentError } from '../core/errors.ts';
import { ack, deadLetter, type Outcome, retry } from '../core/outcome.ts';
import { type Draft, heldAt, type Situation } from './draft.ts';
import type { Arrival, Delivery } from './mailbox.ts';
import { doneHash, isSkipped, runHash, type StreamState } from './stream-state.ts';

/** The deliveries that must run or be held. */
export type Waiting = Readonly<{
  /** The first delivery of each number to arrive, by number, ascending. */
  first: ReadonlyMap<number, Delivery>;
  /** Other deliveries of those numbers. They are compared after the first delivery's hash is committed. */
  later: readonly Delivery[];
}>;

export function judgeAll(situation: Situation, draft: Draft): Waiting {
  const first = new Map<number, Delivery>();
  const later: Delivery[] = [];
  let { epoch } = draft.state;
  for (const one of situation.mailbox) {
    const { arrival } = one;
    if (one.isOver()) {
      draft.answers.push({
        delivery: one,
        outcome: retry(leaseLost('The delivery timed out while it waited for its stream.')),
      });
      continue;
    }
    const outcome = judge(situation, draft, one);
    if (outcome !== undefined) draft.answers.push({ delivery: one, outcome });
    else if (first.has(arrival.number) || !isOfEpoch(epoch, arrival)) later.push(one);
    else {
      first.set(arrival.number, one);
      epoch ??= arrival.epoch ?? null;
    }
  }
  return { first: new Map([...first].toSorted(([left], [right]) => left - right)), later };
}

const isOfEpoch = (epoch: string | null, arrival: Arrival): boolean =>
  epoch === null || arrival.epoch === undefined || arrival.epoch === epoch;

/** Returns undefined if the delivery must run or be held. */
function judge(situation: Situation, draft: Draft, delivery: Delivery): Outcome | undefined {
  const { arrival } = delivery;
  const { number, hash } = arrival;
  const { state } = draft;
  const { policy } = situation;
  // Checked first, because a number from another counter cannot be compared.
  if (!isOfEpoch(state.epoch, arrival)) return deadLetter(otherEpoch(state, arrival));
  if (isSkipped(state, number)) {
    return refused('LATE_ARRIVAL', `${named(arrival)} arrived after the stream had skipped that number.`);
  }
  if (number <= state.last) return judgeDone(situation, draft, delivery);
  if (number > state.last + policy.maxAhead) {
    return refused(
      'SEQUENCE_TOO_FAR_AHEAD',
      `${named(arrival)} is ${number - state.last} past the last processed number, ${state.last}. The limit (maxAhead) is ${policy.maxAhead}.`,
    );
  }
  // A number that started without being held has its hash in the stream's document.
  const started = runHash(state, number);
  if (started !== undefined && started !== hash) return deadLetter(conflict(arrival));
  const inView = heldAt(draft, situation.view, number);
  const held = inView === 'unknown' ? situation.confirmed?.get(number) : inView;
  if (held === undefined || held === 'absent') return undefined;
  return held.hash === hash ? ack('held') : deadLetter(conflict(arrival));
}

function judgeDone({ policy }: Situation, draft: Draft, delivery: Delivery): Outcome {
  const { arrival } = delivery;
  const { number, hash } = arrival;
  const done = doneHash(draft.state, number);
  // Numbers below the configured start are dropped on purpose.
  if (done === hash || number < policy.start) return ack('stale');
  if (done !== undefined) return deadLetter(conflict(arrival));
  if (policy.onUnknownStale === 'ack') {
    draft.unknownStale.push(delivery);
    return ack('stale');
  }
  return refused(
    'SEQUENCE_STALE_UNKNOWN',
    `${named(arrival)} was processed too long ago to check whether this message is a duplicate.`,
  );
}

/** Judges the later copies whose number or epoch this commit records. The others keep waiting. */
export function judgeLater(situation: Situation, draft: Draft, { later }: Waiting): void {
  for (const delivery of later) {
    const outcome = judge(situation, draft, delivery);
    if (outcome !== undefined) draft.answers.push({ delivery, outcome });
  }
}

const conflict = (arrival: Arrival): PermanentError =>
  new PermanentError(
    'SEQUENCE_CONFLICT',
    `${named(arrival)} was already used by a message with different content.`,
  );

const otherEpoch = (state: StreamState, arrival: Arrival): PermanentError =>
  new PermanentError(
    'EPOCH_MISMATCH',
    `${named(arrival)} has sequenceEpoch ${JSON.stringify(arrival.epoch)}, but this stream began with ${JSON.stringify(state.epoch)}. Its counter was reset or replaced.`,
  );

const refused = (code: string, message: string): Outcome => deadLetter(new PermanentError(code, message));

const named = (arrival: Arrival): string =>
  `Sequence ${arrival.number} of sequenceKey ${identifierHash(arrival.key)}`;
