/**
 * The handler, context and middleware types, and `compose`.
 *
 * `compose` catches errors between all layers, so a middleware always receives an outcome. An exception can therefore
 * never bypass a middleware that holds a lease.
 */
import { PermanentError, TransientError } from './errors.ts';
import type { Log } from './log.ts';
import type { Message } from './message.ts';
import { isOutcome, type Outcome, outcomeOf } from './outcome.ts';
import { callable, listOf } from './options.ts';
import { inheriting } from './traits.ts';

/** Information about the current delivery, passed to a handler with the message. */
export type Context = Readonly<{
  /** The name of the function or subscriber. Each consumer has its own stored records. */
  consumer: string;
  /** The receiver's `source` option, or else the subscription that delivered the message. */
  source: string;
  /** Returns the current time in milliseconds since the epoch. */
  now(): number;
  /** When this delivery times out, on the scale of `Clock.monotonic()`. */
  deadline: number;
  /**
   * Aborted if the lease is lost or the delivery times out. Stop working then, because the message may run elsewhere.
   */
  signal: AbortSignal;
  log: Log;
  /**
   * A decimal number that grows with each lease on this message or stream. Save it with your writes to reject a late
   * write from a process that lost its lease. With several leases, it belongs to the innermost one.
   */
  fencingToken?: string;
  /** The message's key if the `latest` middleware is used. `forward` sets it as the ordering key. */
  latestKey?: string;
  /** True if returning no outcome this time will dead-letter the message. */
  isLastTry?: boolean;
  /**
   * True if the handler runs without deduplication. The causes are `onStoreUnavailable: 'process'`, `onConflict:
   * 'process'` and a record in an unknown format.
   */
  possibleDuplicate?: boolean;
  /** True if the message came back through the `returnSubscription` of `guarded`, after a delay or a retry. */
  isReturn?: boolean;
  /** True if `guarded` has an `expire` stage. */
  hasExpiry?: boolean;
}>;

/** The context of a sweep or a wake-up. It has no `source`, because each message that it runs has its own. */
export type SweepContext = Omit<Context, 'source' | 'fencingToken' | 'possibleDuplicate'>;

/**
 * Handles one delivery and returns an outcome. If it throws a `PermanentError`, the message is dead-lettered. Any
 * other error causes a retry.
 */
export type Handler = (message: Message, context: Context) => Promise<Outcome>;
/** A function that wraps a handler, such as `dedup(claims)`. Combine middleware with `guarded` or `compose`. */
export type Middleware = (next: Handler) => Handler;

/**
 * Wraps a handler in middleware, listed from outermost to innermost. Prefer `guarded` unless you need your own order.
 * Throws ConfigError if the handler or a middleware is not a function, or if a middleware does not return one.
 *
 * @example
 * compose(async (message) => ack(), [deadLettering(publisher, 'dead'), dedup(claims)]);
 */
export function compose(handler: Handler, middleware: readonly Middleware[]): Handler {
  callable('handler', handler);
  listOf(callable, 'an array of middleware, outermost first')('middleware', middleware);
  return middleware.reduceRight<Handler>((next, wrap) => caught(made(wrap(next)), next), caught(handler));
}

/** A common mistake is `compose(handler, [dedup])` in place of `[dedup(claims)]`. */
function made(handler: Handler): Handler {
  callable('The return value of a middleware', handler);
  return handler;
}

const caught = (handler: Handler, ...inner: readonly Handler[]): Handler =>
  inheriting(catching(handler), handler, ...inner);

function catching(handler: Handler): Handler {
  return async (message, context) => {
    try {
      const outcome: unknown = await handler(message, context);
      return isOutcome(outcome) ? outcome : outcomeOf(noOutcome(outcome, context.isLastTry === true));
    } catch (error) {
      return outcomeOf(error);
    }
  };
}

/** A handler in JavaScript that forgets its `return` must not count as done. */
export function noOutcome(value: unknown, isLastTry: boolean): TransientError | PermanentError {
  const text = `The handler returned ${value === null ? 'null' : typeof value}. Expected: an outcome, for example ack().`;
  return isLastTry ? new PermanentError('NO_OUTCOME', text) : new TransientError('NO_OUTCOME', text);
}
