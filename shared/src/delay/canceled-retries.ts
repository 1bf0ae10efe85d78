/** Lets a cancellation stop the retries of a subscriber's schedule. schedules/cancellation.ts has the rule. */
import { ATTRIBUTE } from '../core/attributes.ts';
import type { Clock } from '../core/clock.ts';
import { stateOf } from '../core/delivery-state.ts';
import { codeOf, libraryCodeOf, textOf } from '../core/errors.ts';
import type { Context, Middleware } from '../core/handler.ts';
import { logRoutine } from '../core/log.ts';
import type { Message } from '../core/message.ts';
import { logAbout } from '../core/message-log.ts';
import { ack, outcomeOf, type Outcome } from '../core/outcome.ts';
import { recordFailedRun, wasCanceled } from '../schedules/cancellation.ts';
import type { Rule } from '../schedules/decide.ts';
import { entryId } from '../schedules/entry.ts';
import type { Ledger } from '../schedules/ledger.ts';
import { entryIdOf, hasSubscriberMark, withMark, withoutMark } from '../schedules/mark.ts';

/** Wraps the stage `later` of a consumer that has a return subscription. A first delivery that succeeds makes no extra call. */
export function withCanceledRetries(later: Middleware, ledger: Ledger, clock: Clock): Middleware {
  return (next) => {
    const handle = later(next);
    const handleReturn = async (message: Message, context: Context, id: string): Promise<Outcome> => {
      if (isRetry(message, context) && (await wasCanceled(ledger, context, message))) {
        logRoutine(logAbout(message, context.log), 'cancelled', { messageId: message.id });
        return ack('cancelled');
      }
      const startMs = clock.monotonic();
      const outcome = await handle(message, context).catch(outcomeOf);
      if (isFailedRun(outcome)) {
        const elapsedMs = (): number => clock.monotonic() - startMs;
        await recordFailure(ledger, id, recordFailedRun(context, message, elapsedMs), context);
      }
      return outcome;
    };
    return (message, context) => {
      const id = context.isReturn ? entryIdOf(message.attributes) : undefined;
      return id === undefined
        ? handle(markArrival(message, context), context)
        : handleReturn(message, context, id);
    };
  };
}

/** Marks a schedule. Any other message that arrives with a subscriber's mark, except a cancellation, has copied it. */
function markArrival(message: Message, { consumer, source }: Context): Message {
  const { attributes } = message;
  const key = attributes[ATTRIBUTE.scheduleKey];
  if (ATTRIBUTE.cancel in attributes) return message;
  if (key !== undefined) return withMark(message, entryId({ consumer, source, key }));
  return hasSubscriberMark(attributes) ? withoutMark(message) : message;
}

/** Desk checks its own retries before it sends them. */
const isRetry = ({ attributes, deliveryAttempt = 1 }: Message, context: Context): boolean =>
  deliveryAttempt > 1 || ATTRIBUTE.retryAttempt in attributes || stateOf(context).isRescheduled === true;

/** A throttled message has not run. */
const isFailedRun = (outcome: Outcome): boolean =>
  outcome.kind !== 'ack' && libraryCodeOf(outcome.error) !== 'THROTTLED';

/** Never rejects, because the message must keep its own error and retry delay. */
async function recordFailure(
  ledger: Ledger,
  id: string,
  rule: Rule<undefined>,
  context: Context,
): Promise<void> {
  try {
    await ledger.change(id, rule);
  } catch (error) {
    const fields = { code: codeOf(error), error: textOf(error) };
    context.log.warn(
      'Could not record the failure of a scheduled message. This can affect whether a cancellation stops its retries.',
      fields,
    );
  }
}
