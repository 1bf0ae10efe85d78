/** One number of a batch. */
import type { MessageHeader } from '../../core/message-log.ts';
import type { Message } from '../../core/message.ts';
import type { Delivery } from '../stream/mailbox.ts';
import type { HeldMessage } from '../stream/stream-store.ts';

/** A delivery, or a message that is held. */
export type BatchEntry = Readonly<{ number: number; hash: string }> &
  (
    | Readonly<{ delivery: Delivery; held?: undefined }>
    | Readonly<{ delivery?: undefined; held: HeldMessage }>
  );

export const sourceOf = ({ delivery, held }: BatchEntry): string =>
  delivery?.context.source ?? held?.source ?? '';

/** A result outlives its run, and must not keep the payload in memory. */
export const headerOf = ({ data: _data, ...header }: Message): MessageHeader => header;
