/**
 * Warns if the pulled messages of this process may exhaust its memory. Flow control limits only each stream. A shared
 * budget would have to be divided in advance, which would slow a busy subscriber among many idle subscribers.
 */
import type { Log } from '../core/log.ts';
import { maxBytesInFlight } from '../environment/index.ts';

type PulledMessage = Readonly<{ data: Uint8Array }>;
type PulledBytes = Readonly<{ add(message: PulledMessage): void; remove(message: PulledMessage): void }>;
type Stream = { readonly consumer: string; readonly concurrency: number; bytes: number };

/** A pulled message has no request body, so a process fits more pulled bytes than pushed bytes. */
const PULLED_BYTES_PER_PUSHED_BYTE = 1.1;
const MAX_NAMED_SUBSCRIBERS = 20;

const busyStreams = new Set<Stream>();
let totalBytes = 0;
let warningBytes: number | undefined;

/** Returns the counter of one stream. Add a message when it arrives, and remove it at its ack or nack. */
export function pulledBytes(consumer: string, concurrency: number, log: Log): PulledBytes {
  const stream: Stream = { consumer, concurrency, bytes: 0 };
  // A handler can empty the data by transferring it to a worker thread.
  const sizes = new Map<PulledMessage, number>();
  const count = (change: number): void => {
    stream.bytes += change;
    totalBytes += change;
    if (stream.bytes > 0) busyStreams.add(stream);
    else busyStreams.delete(stream);
  };
  return {
    add(message) {
      sizes.set(message, message.data.length);
      count(message.data.length);
      warningBytes ??= PULLED_BYTES_PER_PUSHED_BYTE * maxBytesInFlight({});
      if (totalBytes <= warningBytes) return;
      // A process warns only once.
      warningBytes = Infinity;
      warnOfMemory(log);
    },
    remove(message) {
      count(-(sizes.get(message) ?? 0));
      sizes.delete(message);
    },
  };
}

function warnOfMemory(log: Log): void {
  const subscribers = [...busyStreams]
    .toSorted((left, right) => right.bytes - left.bytes)
    .slice(0, MAX_NAMED_SUBSCRIBERS)
    .map(
      ({ consumer, concurrency, bytes }) =>
        `${consumer} (${toMegabytes(bytes)} MB, concurrency ${concurrency})`,
    );
  log.warn(
    `Pulled messages may exhaust the memory. They hold ${toMegabytes(totalBytes)} MB and need about three times as much. ` +
      `Unless the process has that much to spare, lower the option concurrency of these subscribers: ${subscribers.join(', ')}.`,
    { event: 'config_warning', inFlightBytes: totalBytes },
  );
}

const toMegabytes = (bytes: number): number => Math.ceil(bytes / 1_000_000);
