/** The facts that the publishers and subscribers record for `check`. */
import type { DemoEvent } from './event.ts';

/** One publish call. */
export type Published = Readonly<{
  event: DemoEvent;
  /** The ID that publish() returned. Absent if the publish failed. */
  messageId?: string;
  /** The error message, if the publish failed. */
  error?: string;
}>;

/** One delivery from a pull subscription, recorded in arrival order before the subscriber deduplicates it. */
export type Arrival = Readonly<{
  /** The lane's target topic. */
  topic: string;
  messageId: string;
  data: Uint8Array;
  attributes: Readonly<Record<string, string>>;
  orderingKey?: string;
  /** The wall-clock arrival time, in milliseconds since the epoch. */
  atMs: number;
  /** Whether the arrival passed deduplication and reached the subscriber's handler. */
  effect: boolean;
}>;

/** One message of the dead-letter topic. */
export type DeadLetter = Readonly<{
  messageId: string;
  data: Uint8Array;
  attributes: Readonly<Record<string, string>>;
}>;

export type Observed = Readonly<{
  published: readonly Published[];
  arrivals: readonly Arrival[];
  deadLetters: readonly DeadLetter[];
}>;
