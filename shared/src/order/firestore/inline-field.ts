/**
 * Encodes a stream's inline messages as one bytes value. Firestore writes no index entry for each message, even if the
 * field's index exemption is missing.
 *
 * The layout is the header's length as four big-endian bytes, the header as JSON, and the messages in the header's order.
 * The whole value is compressed with raw DEFLATE, because the messages of one stream repeat most of their metadata.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type { HeldMessage } from '../stream/stream-store.ts';

const PREFIX_BYTES = 4;
/** Far above any valid value. It keeps a damaged value from filling the memory. */
const MAX_INFLATED_BYTES = 1_000_000;

type HeaderEntry = Pick<HeldMessage, 'number' | 'hash' | 'identity' | 'source'> & Readonly<{ bytes: number }>;

export function encodeInline(messages: readonly HeldMessage[]): Buffer {
  const entries = messages.map(
    ({ number, hash, identity, source, message }): HeaderEntry => ({
      number,
      hash,
      ...(identity !== undefined && { identity }),
      source,
      bytes: message.length,
    }),
  );
  const header = Buffer.from(JSON.stringify(entries));
  const prefix = Buffer.alloc(PREFIX_BYTES);
  prefix.writeUInt32BE(header.length);
  return deflateRawSync(Buffer.concat([prefix, header, ...messages.map(({ message }) => message)]));
}

/** Returns undefined if the value has another format. */
export function decodeInline(value: unknown): readonly HeldMessage[] | undefined {
  const buffer = value instanceof Uint8Array ? inflate(value) : undefined;
  if (buffer === undefined || buffer.length < PREFIX_BYTES) return undefined;
  let offset = PREFIX_BYTES + buffer.readUInt32BE();
  const entries = parseHeader(buffer.toString('utf8', PREFIX_BYTES, offset));
  if (entries?.reduce((end, { bytes }) => end + bytes, offset) !== buffer.length) return undefined;
  return entries.map(({ number, hash, identity, source, bytes }) => {
    // A view would keep the finished messages in memory, and the cache would not count them.
    const message = Buffer.allocUnsafeSlow(bytes);
    offset += buffer.copy(message, 0, offset, offset + bytes);
    return { number, hash, ...(identity !== undefined && { identity }), source, message };
  });
}

function inflate(value: Uint8Array): Buffer | undefined {
  try {
    return inflateRawSync(value, { maxOutputLength: MAX_INFLATED_BYTES });
  } catch {
    return undefined;
  }
}

function parseHeader(json: string): readonly HeaderEntry[] | undefined {
  try {
    const entries: unknown = JSON.parse(json);
    return Array.isArray(entries) && entries.every(isHeaderEntry) ? entries : undefined;
  } catch {
    return undefined;
  }
}

function isHeaderEntry(value: unknown): value is HeaderEntry {
  const { number, hash, identity = '', source, bytes } = Object(value) as Record<string, unknown>;
  return (
    [number, bytes].every((field) => Number.isSafeInteger(field) && (field as number) >= 0) &&
    [hash, identity, source].every((field) => typeof field === 'string')
  );
}
