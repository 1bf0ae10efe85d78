/** Finds the stored payloads that no message needs after a commit. Pure. */
import type { Outcome } from '../../core/outcome.ts';
import type { StreamPolicy } from '../stream/options.ts';
import type { CompletePlan } from './plan.ts';
import { earlierPayloadOf } from '../stream/stored-form.ts';
import type { HeldMessage, StreamRef } from '../stream/stream-store.ts';

type Payload = Pick<HeldMessage, 'number' | 'payload'>;

/** The outcomes wait for the release of `awaited`, but not of `background`. */
export function findUnusedPayloads(
  policy: StreamPolicy,
  ref: StreamRef,
  { outcomes, remove }: CompletePlan,
): Readonly<Record<'awaited' | 'background', readonly Payload[]>> {
  const awaited: Payload[] = [...remove];
  const background: Payload[] = [];
  for (const { delivery, outcome } of outcomes) {
    if (!endedWithoutHold(outcome)) continue;
    const { arrival, message } = delivery;
    const storedForm = delivery.storedForm();
    if (typeof storedForm === 'object') awaited.push(storedForm);
    // The copy of a held message can become a dead letter, and the held message still needs its payload.
    else if (outcome.kind === 'ack') {
      const earlierPayload = earlierPayloadOf(policy, ref, arrival.number, message);
      // Without a dead-letter policy, every delivery could be a redelivery, so its outcome does not wait.
      if (earlierPayload) (message.deliveryAttempt === undefined ? background : awaited).push(earlierPayload);
    }
  }
  return { awaited: awaited.filter(({ payload }) => payload !== undefined), background };
}

/** A delivery that is retried may still be held. */
const endedWithoutHold = (outcome: Outcome): boolean =>
  outcome.kind === 'deadLetter' || (outcome.kind === 'ack' && outcome.reason !== 'held');
