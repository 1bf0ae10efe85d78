import { PermanentError } from '../../core/errors.ts';
import type { Message } from '../../core/message.ts';
import { decodeMessage } from '../../core/stored-message.ts';
import type { Records } from '../core/records.ts';
import type { DeadLetter } from './dead-letter.ts';

/** Reads a stored message without its data, which needs only its first part. Returns undefined if that is damaged. */
export async function readEnvelope(records: Records, { id }: DeadLetter): Promise<Message | undefined> {
  const bytes = await records.bytes('dead-letters', id);
  try {
    return bytes && { ...decodeMessage(bytes), data: Buffer.alloc(0) };
  } catch (error) {
    if (error instanceof PermanentError) return undefined;
    throw error;
  }
}
