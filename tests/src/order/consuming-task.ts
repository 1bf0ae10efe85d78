/** The configuration of a consumer process, and the log lines that it writes. */

export const CONSUMER = 'killed';

export type ConsumingTask = Readonly<{
  name: string;
  firestore: string;
  pubsub: string;
  subscription: string;
  /** The file for the process's log lines. */
  file: string;
}>;

/** `atMs` and `untilMs` use the system clock, which all processes share. The lease lasts at least until `untilMs`. */
export type RunLine = Readonly<{
  what: 'begun' | 'effect';
  worker: string;
  key: string;
  number: number;
  dedupId: string;
  text: string;
  token: string;
  atMs: number;
  untilMs: number;
}>;

/** `takeover`: an expired lease was taken over. `swept`: a sweep took a stream. */
export type ConsumingLine = RunLine | Readonly<{ what: 'takeover' | 'swept'; worker: string }>;
