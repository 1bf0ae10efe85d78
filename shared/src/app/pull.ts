/** Pulls the subscriptions of one consumer. */
import { compose } from '../core/compose.ts';
import type { Duration } from '../core/duration.ts';
import type { Middleware } from '../core/handler.ts';
import type { Log } from '../core/log.ts';
import type { Receiver } from '../receive/pubsub.ts';
import type { Consumer } from './consumer.ts';
import type { Services } from './services.ts';
import { allowPulledWaits } from './time-limits.ts';

/** `log` is undefined if the receiver's default applies. */
export function pull(
  { clock, transport, log: appLog }: Services,
  consumer: Consumer,
  { log, closeTimeoutMs }: Readonly<{ log: Log | undefined; closeTimeoutMs: number }>,
): readonly Receiver[] {
  const { name, subscription, returnSubscription, policies } = consumer.subscriber;
  const syncClock: Middleware = (next) => async (message, context) => {
    await clock.sync();
    return next(message, context);
  };
  const handler = compose(consumer.handler, [allowPulledWaits, syncClock]);
  const closeTimeout: Duration = `${closeTimeoutMs}ms`;
  // Claims, streams and schedules are scoped by the source, so a message that returns must have the same one.
  const options = { ...consumer.options, consumer: name, source: subscription, closeTimeout };
  const { orderingKeys = false } = policies;
  const receiver = transport.receive(subscription, handler, {
    ...options,
    orderingKeys,
    ...(log && { log }),
  });
  if (returnSubscription === undefined) return [receiver];
  const returnOptions = { ...options, ...consumer.returnOptions, log: log ?? appLog };
  return [receiver, transport.receive(returnSubscription, handler, returnOptions)];
}
