/** The configuration of a process whose handler kills it, and the log lines that it writes. */

export type KilledTask = Readonly<{
  firestore: string;
  pubsub: string;
  subscription: string;
  file: string;
  /** The handler kills its process when it receives this sequence number in a stream whose key starts with `KILLER`. */
  number: number;
  maxAttempts: number;
  sweepEveryMs: number;
}>;

export type StartedLine = Readonly<{ key: string; number: number }>;

export const CONSUMER = 'killed';
export const KILLER = 'killer';
