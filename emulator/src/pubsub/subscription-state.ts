/** The server's runtime state for one subscription. */
import { status } from '@grpc/grpc-js';
import { StatusError } from '../edge/status.ts';
import type { Delivery } from './delivery/delivery-operations.ts';
import type { Expiration } from './expiration.ts';
import type { Consumer } from './delivery/lease.ts';
import type { Subscription } from './wire.ts';

export type SubscriptionState = Readonly<{
  config(): Subscription;
  delivery: Delivery;
  expiration: Expiration;
  matches: (attributes: Readonly<Record<string, string>>) => boolean;
  /** Counts the pushes that are waiting for a response. */
  pushing(): number;
  /** Open streams and waiting pulls, each with a function that fails it with an error. */
  open: Map<Consumer, (error: Error) => void>;
}>;

/** Removes a stream or pull that has ended, and records that the subscription was in use until now. */
export function removeCall({ open, delivery, expiration }: SubscriptionState, consumer: Consumer): void {
  // Reset the subscription's idle time before removing the call, because the subscription can expire once it has no
  // open call.
  if (open.has(consumer)) expiration.used();
  open.delete(consumer);
  delivery.leave(consumer);
}

/** Ends the open streams and waiting pulls with the error. */
export function endCalls(state: SubscriptionState, error: Error): void {
  for (const [consumer, abort] of state.open) {
    removeCall(state, consumer);
    abort(error);
  }
}

export const detachedError = (): StatusError =>
  new StatusError(status.FAILED_PRECONDITION, 'The subscription is detached from its topic.');

export const notPullableError = (): StatusError =>
  new StatusError(status.FAILED_PRECONDITION, 'This method is not supported for this subscription type.');
