/** What the runtime needs to run a subscriber, by pull or by push. */
import type { Handler } from '../core/handler.ts';
import type { WakeStream } from '../order/wake.ts';
import type { ReceiveOptions } from '../receive/pubsub.ts';
import type { Task } from './background.ts';
import type { Subscriber } from './settings.ts';

export const DEFAULT_CONCURRENCY = 100;
export const DEFAULT_HANDLER_TIMEOUT = '60s';

/** A subscriber that is ready to start. Building one starts nothing, so a ConfigError leaves nothing running. */
export type Consumer = Readonly<{
  subscriber: Subscriber;
  handler: Handler;
  sweeps: readonly Task[];
  options?: Pick<ReceiveOptions, 'concurrency' | 'handlerTimeout'>;
  /** Returns the task that retries one of the subscriber's streams. */
  retryStream?: (stream: WakeStream) => Task;
  /** Releases the subscriber's streams. */
  stop?: () => Promise<void>;
}>;
