/**
 * Sends one Publish request and settles each of its messages. An invalid message does not fail the others, but an
 * unknown outcome stops the messages after it.
 */
import { PermanentError, TransientError } from '../core/errors.ts';
import type { OutgoingMessage } from '../core/message.ts';

/** Publishes messages with one topic and one ordering key in a single request, and returns their IDs. */
export type Send = (messages: readonly OutgoingMessage[]) => Promise<readonly string[]>;

/** The error code for a request that contains an invalid message. */
export const PUBLISH_REFUSED = 'PUBLISH_REFUSED';

export type PendingPublish = Readonly<{
  message: OutgoingMessage;
  bytes: number;
  isAnswered(): boolean;
  resolve(id: string): void;
  reject(error: unknown): void;
}>;

/**
 * Settles every entry. `stopSending` is called if later entries must not be sent. It runs in the same tick as the
 * rejections, so callers that retry immediately do so in message order.
 */
export async function sendAll(
  send: Send,
  entries: readonly PendingPublish[],
  stopSending: (failure: unknown) => void,
): Promise<void> {
  if (entries.length === 0) return;
  try {
    const ids = await send(entries.map((entry) => entry.message));
    let failure: unknown;
    for (const [index, entry] of entries.entries()) {
      const id = ids[index];
      if (id === undefined || id === '') entry.reject((failure = unconfirmedError()));
      else entry.resolve(id);
    }
    if (failure !== undefined) stopSending(failure);
  } catch (error) {
    const isPermanent = error instanceof PermanentError;
    if (isPermanent && error.code === PUBLISH_REFUSED && entries.length > 1)
      return sendIndividually(send, entries, stopSending);
    for (const entry of entries) entry.reject(error);
    if (!isPermanent) stopSending(error);
  }
}

async function sendIndividually(
  send: Send,
  entries: readonly PendingPublish[],
  stopSending: (failure: unknown) => void,
): Promise<void> {
  let isStopped = false;
  for (const [index, entry] of entries.entries()) {
    if (isStopped) return;
    if (entry.isAnswered()) continue;
    await sendAll(send, [entry], (failure) => {
      isStopped = true;
      for (const laterEntry of entries.slice(index + 1))
        laterEntry.reject(earlierPublishFailedError(failure));
      stopSending(failure);
    });
  }
}

export const unconfirmedError = (): TransientError =>
  new TransientError(
    'PUBLISH_UNCONFIRMED',
    'Pub/Sub returned no ID for the message, so the publish is unconfirmed.',
  );
export const earlierPublishFailedError = (cause: unknown): TransientError =>
  new TransientError('PUBLISH_FAILED', 'The message was not sent because an earlier publish failed.', {
    cause,
  });
