/**
 * A publisher that stops when the process has to end: a publish that is not confirmed by then is rejected, so that the
 * layers outside release the claim or the lease that they hold, instead of leaving it to run out.
 */
import { onAbort } from '../async/on-abort.ts';
import { TransientError } from '../core/errors.ts';
import { publisher as aPublisher } from '../core/options.ts';
import type { Publisher } from './publisher.ts';

/**
 * Rejects with TransientError `PUBLISH_STOPPED` from the moment `stop` is aborted. The message may have been published,
 * or be published yet, as after a crash: what comes twice has the same `dedupId` both times.
 *
 * @example
 * const end = new AbortController();
 * const publisher = untilStopped(pubsubPublisher(pubsub), end.signal);
 * process.once('SIGTERM', () => setTimeout(() => end.abort(), 6_000));
 */
export function untilStopped(publisher: Publisher, stop: AbortSignal): Publisher {
  aPublisher('publisher', publisher);
  const unlessStopped = <Result>(send: () => Promise<Result>): Promise<Result> =>
    new Promise((resolve, reject) => {
      const end = (): void => reject(new TransientError('PUBLISH_STOPPED', 'the process has to end'));
      if (stop.aborted) return end();
      const forget = onAbort(stop, end);
      send().then(resolve, reject).finally(forget);
    });
  const publishBatch = publisher.publishBatch?.bind(publisher);
  return {
    publish: (message) => unlessStopped(() => publisher.publish(message)),
    ...(publishBatch && { publishBatch: (messages) => unlessStopped(() => publishBatch(messages)) }),
  };
}
