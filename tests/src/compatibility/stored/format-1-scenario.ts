/** The names, messages and clock that the format 1 recorder and its tests share. */
import type { Clock, Message } from 'pubsub-guarantees';

/** The project ID that the Firestore test client (`clientOf`) uses. */
export const PROJECT = 'test-project';
export const TOPIC = `projects/${PROJECT}/topics/out`;
export const SOURCE = `projects/${PROJECT}/subscriptions/in`;
export const CONSUMER = 'shipping';
/** A second consumer, whose streams are upgraded with `streamScope: 'consumer'`. */
export const UNSCOPED_CONSUMER = 'audit';

export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
/** The publish time of every recorded message. It is in the past, so today's date cannot change a result. */
export const START = Date.UTC(2026, 0, 1);
/** Above the size limits that the recorder sets, so the message goes to the payload store. */
export const LARGE = 'large '.repeat(300);
export const BINARY = Buffer.from([0, 255, 128, 10, 13]);
/** A numeric ID, a UUID and a text ID. The Redis claim store encodes each form differently. */
export const MESSAGE_IDS = ['1234567890123456', '0b1f8e0a-52c4-4d0e-9a37-6f2d1c3b4a59', 'text-id'];

export function message(id: string, attributes: Message['attributes'] = {}, data = id): Message {
  return { id, data: Buffer.from(data), attributes, publishTime: new Date(START), subscription: SOURCE };
}

export function numbered(key: string, number: number, data = `${key} ${number}`): Message {
  const attributes = { sequenceKey: key, sequence: String(number), sequenceEpoch: 'first' };
  return message(`${key}-${number}`, attributes, data);
}

export type SettableClock = Clock & Readonly<{ set(nowMs: number): void }>;

/**
 * Returns a clock whose wall time changes only with `set`. Its timers run in real time, because they are the timeouts
 * of real network calls.
 */
export function settableClock(startMs: number): SettableClock {
  let nowMs = startMs;
  return {
    now: () => nowMs,
    set: (toMs) => void (nowMs = toMs),
    monotonic: () => performance.now(),
    after(milliseconds, callback) {
      const timer = setTimeout(callback, Math.min(milliseconds, HOUR));
      return () => clearTimeout(timer);
    },
  };
}
