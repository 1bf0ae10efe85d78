/** Converts, acks and nacks the messages of Google's Pub/Sub client. */
import type { Message as ClientMessage, Subscription } from '@google-cloud/pubsub';
import { codeOf, textOf } from '../core/errors.ts';
import type { Log } from '../core/log.ts';
import type { Message } from '../core/message.ts';
import { releaseNacked } from '../google/pubsub-versions.ts';
import { deliveryFields } from './envelope.ts';
import { publishTimeOf } from './publish-time.ts';

/** Acks or nacks a message. It waits for Pub/Sub's confirmation only on an exactly-once subscription. */
export async function ackOrNack(clientMessage: ClientMessage, shouldAck: boolean, log: Log): Promise<void> {
  try {
    await (shouldAck ? clientMessage.ackWithResponse() : clientMessage.nackWithResponse());
    if (!shouldAck) releaseNacked(clientMessage);
  } catch (error) {
    log.warn('Pub/Sub rejected an ack or nack, so the message will be redelivered.', {
      messageId: clientMessage.id,
      answer: shouldAck ? 'ack' : 'nack',
      code: clientErrorCode(error),
      error: textOf(error),
    });
  }
}

/** `nowMs` is the arrival time, which replaces a missing publish time. */
export function toMessage(clientMessage: ClientMessage, subscription: string, nowMs: number): Message {
  const { id, orderingKey, publishTime } = clientMessage;
  const hasSubMillisecond = publishTime.getMicroseconds() > 0 || publishTime.getNanoseconds() > 0;
  return {
    id,
    data: clientMessage.data,
    attributes: { ...clientMessage.attributes },
    // The client reports a missing time as the epoch or as an invalid date.
    ...publishTimeOf([publishTime.getTime() + (hasSubMillisecond ? 1 : 0)], nowMs),
    ...(orderingKey !== undefined && orderingKey !== '' && { orderingKey }),
    ...deliveryFields(clientMessage.deliveryAttempt, subscription),
  };
}

/** A short name is completed with the project, which the client knows once a message has come. */
export const subscriptionNameOf = (subscription: Subscription): string =>
  subscription.name.replace('{{projectId}}', subscription.pubsub.projectId);

/** The client's errors have a numeric gRPC code, or a string code for acks. */
export function clientErrorCode(error: unknown): string {
  if (typeof error !== 'object' || error === null) return codeOf(error);
  if ('errorCode' in error) return String(error.errorCode);
  return 'code' in error ? String(error.code) : codeOf(error);
}
