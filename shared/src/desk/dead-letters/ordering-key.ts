/**
 * A dead letter leaves its ordering key, and the key's later messages run without it. No record shows whether any has, so
 * its retry can always overwrite newer data.
 */
import type { Message } from '../../core/message.ts';
import type { DescribedFunction } from '../core/description.ts';
import { readKeyVersion } from './policies.ts';

export const OVERTAKEN_TEXT =
  'can overwrite newer data, because later messages of its ordering key may have run';

/** `latest` drops an outdated retry, unless the message has no version. A consumer with streams has no ordering keys. */
export const mayBeOvertaken = (receiver: DescribedFunction | undefined, message: Message): boolean =>
  receiver?.subscription?.orderingKeys === true &&
  Boolean(message.orderingKey) &&
  readKeyVersion(receiver, message) === undefined;
