/** The loads that one process receives in turn. */
import { DEPLOYED_CONCURRENCY } from '../pushes.ts';

export type LoadMessage = Readonly<{
  /** It is also the message's `dedupId`, and matches MESSAGE_ID. */
  id: string;
  attributes: Readonly<Record<string, string>>;
  data: Buffer;
  base64: Buffer;
}>;

export type Load = Readonly<{
  name: string;
  /** The program acknowledges each batch before it receives the next. */
  batches: readonly (readonly LoadMessage[])[];
  /** For the republisher: each message is a recurring schedule, and all are due together. */
  isRecurring?: true;
}>;

/** Finds a message's ID in a request. The handler and the publish of a `slow` message take SLOW_MS. */
export const MESSAGE_ID = /(?:slow|fast)-message-\d+/;
export const SLOW_MS = 2_000;

/** Slow messages form a backlog, which fills every request slot. Other messages arrive a few at a time. */
export const requestsInFlight = ([first]: readonly LoadMessage[]): number =>
  first?.id.startsWith('slow') ? DEPLOYED_CONCURRENCY : 16;

const KB = 1_000;
const MB = 1_000_000;
const HELD_PER_STREAM = 5;
let messageCount = 0;

type Shape = Readonly<{
  count: number;
  bytes: number;
  keys?: number;
  first?: number;
  isSlow?: boolean;
  isJson?: boolean;
}>;

/** Small arrays take about ten times their bytes once they are parsed. */
function jsonPoints(bytes: number): Buffer {
  const points = Array.from({ length: bytes / '[100,100],'.length }, (_, index) => [
    100 + (index % 900),
    100,
  ]);
  return Buffer.from(JSON.stringify({ type: 'route', points }));
}

/** Distributes the messages over the streams `name-0`, `name-1` and so on. By default, each has its own stream. */
function createMessages(
  name: string,
  { count, bytes, keys = count, first = 1, isSlow, isJson }: Shape,
): LoadMessage[] {
  // Plain text is enough, because neither Firestore, gRPC nor anything in between compresses it.
  const data = isJson ? jsonPoints(bytes) : Buffer.alloc(bytes, 'large message ');
  const base64 = Buffer.from(data.toString('base64'));
  return Array.from({ length: count }, (_, index) => {
    const id = `${isSlow ? 'slow' : 'fast'}-message-${(messageCount += 1)}`;
    const sequence = String(first + Math.floor(index / keys));
    return {
      id,
      attributes: { dedupId: id, sequenceKey: `${name}-${index % keys}`, sequence },
      data,
      base64,
    };
  });
}

export const createLoad = (name: string, shape: Shape): Load => ({
  name,
  batches: [createMessages(name.replaceAll(/\W+/g, '-'), shape)],
});

/** Each backlog is about three times as large as the work that the program accepts at once. */
export const commonLoads = (concurrency: number): Load[] => [
  createLoad('small messages', { count: 500, bytes: 200, keys: 50 }),
  createLoad('500 KB on 1,000 keys', { count: 1_000, bytes: 500 * KB }),
  createLoad('backlog of 1 MB', { count: Math.max(20, 2 * concurrency), bytes: MB, isSlow: true }),
  createLoad('backlog of 9 MB', { count: 18, bytes: 9 * MB, isSlow: true }),
];

/** For messages above 500 KB, the manual advises more memory. */
export const jsonBacklog = (): Load =>
  createLoad('backlog of 480 KB of JSON', {
    count: 3 * DEPLOYED_CONCURRENCY,
    bytes: 480 * KB,
    isSlow: true,
    isJson: true,
  });

/** The missing first messages are slow, so that all streams resume together. */
export function resumingStreams(): Load {
  const keys = DEPLOYED_CONCURRENCY;
  const held = createMessages('gap', { count: keys * HELD_PER_STREAM, bytes: 800 * KB, keys, first: 2 });
  const missing = createMessages('gap', { count: keys, bytes: 200, isSlow: true });
  return { name: 'resuming streams', batches: [held, missing] };
}

export const recurringKeys = (): Load => ({
  ...createLoad('3,000 recurring keys', { count: 3_000, bytes: 100 }),
  isRecurring: true,
});
