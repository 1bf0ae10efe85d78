/**
 * The `drop-ack` fault, which discards an ack or a deadline change but still responds with OK. It is skipped for a
 * missing subscription. It is also skipped for an exactly-once subscription, where OK guarantees that the ack took
 * effect.
 */
import type { Faults } from '../../faults/faults.ts';
import type { GetSkipReason } from '../../faults/rpc.ts';
import type { SubscriptionState } from '../subscription-state.ts';

/** Decides whether to discard an ack or a deadline change for this subscription. */
export type DropsAck = (method: 'Acknowledge' | 'ModifyAckDeadline', subscription: string) => boolean;

/** Returns the subscription with this name, or undefined if it does not exist. */
type FindSubscription = (name: string) => SubscriptionState | undefined;

export function skipDropAck(findSubscription: FindSubscription): GetSkipReason {
  return ({ type }, subscription) => {
    if (type !== 'drop-ack') return undefined;
    const state = findSubscription(subscription);
    if (state === undefined) return 'there is no such subscription';
    return state.config().enableExactlyOnceDelivery
      ? 'exactly-once delivery confirms what it has done'
      : undefined;
  };
}

/**
 * Applies the `drop-ack` fault to acks and deadline changes that arrive on a streaming pull. They count as Acknowledge
 * or ModifyAckDeadline calls, but no other fault applies to them.
 */
export function dropsAck(faults: Faults | undefined, findSubscription: FindSubscription): DropsAck {
  if (faults === undefined) return () => false;
  const getSkipReason = skipDropAck(findSubscription);
  return (method, subscription) =>
    faults.concern('pubsub', method) &&
    faults.decide('pubsub', method, subscription, {
      only: 'drop-ack',
      skip: (action) => getSkipReason(action, subscription),
    }) !== undefined;
}
