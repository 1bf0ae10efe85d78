/**
 * Charges the modeled store for the bytes of held messages.
 *
 * Google publishes no such figure for Firestore, so the model uses those of Spanner, on which Firestore runs. One node
 * performs 3,500 single writes or 22,500 batched writes of 1 KB a second, so a kilobyte costs at most 1/6.4 of a call:
 * https://cloud.google.com/spanner/docs/performance
 * A byte that is read costs a quarter of that, as in https://cloud.google.com/firestore/enterprise/pricing
 *
 * The first call of a document covers its ordinary fields. Each read or write of a stream's document also pays for all
 * the messages that it holds, even if they do not change.
 */
import { encodeInline } from '../../../shared/src/order/firestore/inline-field.ts';
import type { MemoryStreams } from '../../../shared/src/order/memory.ts';
import type { StreamState } from '../../../shared/src/order/stream/stream-state.ts';
import type { HeldMessage, StreamChange, StreamRef } from '../../../shared/src/order/stream/stream-store.ts';

/** A delete counts as a write. */
export const BYTES_PER_CALL = { read: 25_600, write: 6_400 };

const bytesOf = ({ message, hash, identity = '', source }: HeldMessage): number =>
  message.length + hash.length + identity.length + source.length;

const totalBytes = (messages: readonly HeldMessage[]): number =>
  messages.reduce((sum, held) => sum + bytesOf(held), 0);

const inlineOf = (state?: StreamState): readonly HeldMessage[] => state?.inline ?? [];

/** Saves CPU time, because most calls do not change the messages. */
const fieldBytes = new WeakMap<readonly HeldMessage[], number>();

/** The size of the field that the Firestore adapter writes. */
function inlineBytes(messages: readonly HeldMessage[]): number {
  if (messages.length === 0) return 0;
  const bytes = fieldBytes.get(messages) ?? encodeInline(messages).length;
  fieldBytes.set(messages, bytes);
  return bytes;
}

/** `addCalls` receives the work that the bytes add to each call. */
export function chargeForBytes(memory: MemoryStreams, addCalls: (calls: number) => void): MemoryStreams {
  /** The sizes of the messages that have their own documents, by stream key and number. */
  const documentBytes = new Map<string, number>();
  const chargeRead = (messages: readonly HeldMessage[]): readonly HeldMessage[] => {
    addCalls(totalBytes(messages) / BYTES_PER_CALL.read);
    return messages;
  };
  const chargeStreamRead = (ref: StreamRef): void =>
    addCalls(inlineBytes(inlineOf(memory.stateOf(ref))) / BYTES_PER_CALL.read);
  const chargeWrite = (ref: StreamRef, { create = [], remove = [] }: StreamChange): void => {
    const inline = inlineOf(memory.stateOf(ref));
    let bytes = inlineBytes(inline);
    for (const number of remove) {
      bytes += documentBytes.get(`${ref.key} ${number}`) ?? 0;
      documentBytes.delete(`${ref.key} ${number}`);
    }
    for (const held of create) {
      if (inline.some(({ number }) => number === held.number)) continue;
      bytes += bytesOf(held);
      documentBytes.set(`${ref.key} ${held.number}`, bytesOf(held));
    }
    addCalls(bytes / BYTES_PER_CALL.write);
  };
  return {
    ...memory,
    read(ref) {
      chargeStreamRead(ref);
      return memory.read(ref);
    },
    held: (...args) => memory.held(...args).then(chargeRead),
    async commit(ref, expected, change) {
      const version = await memory.commit(ref, expected, change);
      // A write whose condition fails only reads the document.
      if (version === undefined) chargeStreamRead(ref);
      else chargeWrite(ref, change);
      return version;
    },
    async transact(ref, work) {
      let lastChange: StreamChange | undefined;
      const outcome = await memory.transact(ref, (transaction) => {
        lastChange = undefined;
        chargeStreamRead(ref);
        return work({
          read: () => transaction.read(),
          held: (...args) => transaction.held(...args).then(chargeRead),
          commit(state, change) {
            lastChange = change;
            transaction.commit(state, change);
          },
        });
      });
      if (outcome.applied && lastChange !== undefined) chargeWrite(ref, lastChange);
      return outcome;
    },
  };
}
