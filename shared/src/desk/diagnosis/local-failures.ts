/**
 * Finds nacked messages, which only the local stack can list. Each result says so, because the local Desk must not
 * suggest that a deployed one would find it.
 */
import { ATTRIBUTE } from '../../core/attributes.ts';
import type { FailingMessage } from '../core/cloud.ts';
import type { DescribedFunction } from '../core/description.ts';
import type { Desk } from '../core/desk.ts';
import type { ConsumerStatus } from './lookup.ts';
import { CANCELED_RETRY_TEXT, isRetryCanceled } from './published-schedule.ts';
import type { MessageMatcher } from './scans.ts';
import { lastErrorText, timesText } from './stream-text.ts';

export const localCauseText = ({ code, error }: FailingMessage): string =>
  `${lastErrorText(code, error)} On Google Cloud, only the log shows this.`;

export async function scanFailingMessages(
  desk: Desk,
  consumerConfig: DescribedFunction,
  matchesMessage: MessageMatcher,
): Promise<readonly ConsumerStatus[]> {
  const { consumer } = consumerConfig;
  const messages = (await desk.cloud.failingMessages?.(consumer)) ?? [];
  const message = messages.find(({ messageId: id, dedupId }) =>
    matchesMessage({ id, attributes: dedupId === undefined ? {} : { [ATTRIBUTE.dedupId]: dedupId } }),
  );
  if (message === undefined) return [];
  const { messageId, nacked, failures } = message;
  const details = { consumer, messageId, foundBy: {} };
  const redelivery = nacked && {
    id: messageId,
    data: Buffer.alloc(0),
    attributes: nacked.attributes,
    publishTime: new Date(nacked.publishTimeMs),
    deliveryAttempt: failures + 1,
  };
  if (redelivery && (await isRetryCanceled(desk, consumerConfig, redelivery)))
    return [{ ...details, state: 'cancelled', text: `${CANCELED_RETRY_TEXT} ${localCauseText(message)}` }];
  const text = `It has failed ${timesText(failures)} and will be redelivered. ${localCauseText(message)}`;
  return [{ ...details, state: 'interrupted', text }];
}
