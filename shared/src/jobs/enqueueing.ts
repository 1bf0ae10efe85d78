/**
 * Turns Pub/Sub messages into jobs. A message is acknowledged only after its job has committed. The job's key is the
 * message's identity, so a redelivery enqueues nothing.
 *
 * An acknowledgment deadline is at most 10 minutes (https://cloud.google.com/pubsub/docs/lease-management), whereas a
 * job can run for its role's `runTimeout`.
 */
import { identify } from '../dedup/identity.ts';
import { PermanentError } from '../core/errors.ts';
import type { Handler } from '../core/handler.ts';
import type { Message } from '../core/message.ts';
import { callable, port } from '../core/options.ts';
import { ack, deadLetter, outcomeOf } from '../core/outcome.ts';
import type { NewJob } from './job.ts';
import type { Jobs } from './jobs.ts';

/**
 * Creates a message handler that enqueues one job per message. Unless `toJob` returns a key, the key is derived from
 * the consumer, the message's source, and its `dedupId` or message ID.
 *
 * If the job already exists, the message is acknowledged as `duplicate`. It becomes a dead letter if the key belongs to
 * a different job (`KEY_CONFLICT`), the job is invalid (`INVALID_JOB`, `LIMIT_EXCEEDED`), or `toJob` throws a
 * PermanentError. Other errors are retried. Throws ConfigError for an invalid argument.
 *
 * @example
 * receive(pubsub.subscription('scenes'), compose(enqueueing(ingest, (message) => ({
 *   role: 'ingest', kind: 'scene', payload: JSON.parse(message.data.toString()),
 * })), [deadLettering(publisher, 'dead')]), { consumer: 'intake' });
 */
export function enqueueing(
  queue: Pick<Jobs<never>, 'submit' | 'wake'>,
  toJob: (message: Message) => NewJob,
): Handler {
  port(['submit', 'wake'], 'the result of jobs(store)')('queue', queue);
  callable('toJob', toJob);
  return async (message, context) => {
    try {
      const job = toJob(message);
      const key = `message ${identify(message, context).key}`;
      const [result] = await queue.submit([{ ...job, key: job.key ?? key }]);
      if (result?.kind === 'conflict') {
        const text = `The message's job key belongs to job ${result.first}, which has a different role, kind or payload.`;
        return deadLetter(new PermanentError('KEY_CONFLICT', text));
      }
      if (result?.kind === 'repeated') return ack('duplicate');
      // A wake-up is only a hint, so it is not awaited.
      void queue.wake(job.role);
      return ack();
    } catch (error) {
      return outcomeOf(error);
    }
  };
}
