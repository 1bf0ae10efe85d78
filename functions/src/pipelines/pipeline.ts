/** What a function is, once it is put together. */
import type { Handler } from 'pubsub-guarantees/internal';
import type { StreamWake } from 'pubsub-guarantees/order';
import type { Sweeps } from '../sweeping.ts';

export type Pipeline = Readonly<{
  handler: Handler;
  /**
   * What no delivery looks at: next messages that failed, processes that died, lost tasks, payloads that are done,
   * messages that were committed and not published.
   */
  sweeps: Sweeps;
  /** What the order's sweep does, for one stream. Undefined: the function has no streams. */
  wake?: StreamWake;
  /** Before the process ends: counts what has run, releases its streams, and refuses what waits. */
  stop?: () => Promise<void>;
}>;
