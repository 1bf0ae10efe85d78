/**
 * A handler with the guarantees that it asks for around it, in the one order in which they hold.
 *
 * From the outside in: selectors, the wire contract and dead letters, retry later, delay or debounce, in-order delivery
 * or newest wins, deduplication, expiry, publishing, the handler.
 *
 * `once` publishes the handler's own dead letters inside its claim, so that a message that an operator sends again
 * finds no record of itself. Inside `inOrder` it does not: there the policy for poison messages decides whether a failing
 * message keeps its place in the stream.
 */
import { type BodySchema, standardSchema, type TypedHandler, withBody } from './body-schema.ts';
import { checkAttributes } from './attributes/check.ts';
import { deadLettering, publishDeadLetters } from './dead-letter/dead-lettering.ts';
import { ATTRIBUTE, without } from './core/attributes.ts';
import { ack } from './core/outcome.ts';
import { dueMsOf } from './publish/origin.ts';
import { refusedAs, textOf } from './core/errors.ts';
import { checkedVariants, compose, type Handler, type Middleware, type StartCheck } from './core/handler.ts';
import {
  callable,
  checkOptions,
  publisher as aPublisher,
  required,
  type Shape,
  text,
} from './core/options.ts';
import type { Publisher } from './publish/publisher.ts';
import { publishing } from './publish/publishing.ts';

export type GuardedOptions = Readonly<{
  /** Publishes dead letters and what the handler returns, as `pubsubPublisher(client)` makes it. */
  publisher: Publisher;
  /** A topic's name in the publisher's project, or `projects/…/topics/…`. It needs a subscription that keeps what comes. */
  deadLetterTopic: string;
  /**
   * Warns of attributes that only look like those of the contract, as `checkAttributes(options)` makes it (default: warns
   * of misspelt names, such as `dedupID`).
   */
  attributes?: Middleware;
  /** Reschedules what another delivery works on, as `retryLater(queue, options)` makes it (default: none). */
  retryLater?: Middleware;
  /** Delayed delivery, as `delay(queue, options)` makes it (default: a message is handled when it comes). */
  later?: Middleware;
  /** In-order delivery, the middleware of `orderedDelivery(store, options)` (default: in the order of arrival). */
  inOrder?: Middleware;
  /** De-duplication, as `dedup(claims, options)` makes it (default: every delivery is handled). */
  once?: Middleware;
  /** Takes IDs, times and sequence numbers from the message, as `select(selectors)` makes it (default: attributes only). */
  select?: Middleware;
  /** Delivers the last message of a burst, as `debounce(queue, options)` makes it (default: none). Replaces `later`. */
  debounce?: Middleware;
  /** Drops outdated versions, as `latest(store, options)` makes it (default: none). Replaces `inOrder`. */
  latest?: Middleware;
  /** Stops old messages from starting, as `expire(options)` makes it (default: messages never expire). */
  expire?: Middleware;
  /**
   * The subscription of the private topic to which `later`, `debounce` and `retryLater` return messages (default: none).
   * Its messages skip debounce and the delay and schedule selectors. `debounce` requires it, and so does `select`
   * together with `later` or `retryLater`.
   */
  returnSubscription?: string;
}>;

/** What a subscriber receives with; `inner` is what sweeps and wake-ups of `inOrder` run for a message that was held. */
export type GuardedHandler = Handler & Readonly<{ inner: Handler }>;

/**
 * Throws ConfigError `INVALID_OPTION` for a handler, a publisher or a stage that is none. Outcomes besides the
 * handler's own are those of the stages; a message whose attributes or body do not fit is a dead letter.
 *
 * @example
 * const order = z.object({ id: z.string(), cents: z.number().int() });
 * const handler = guarded({ schema: order, handle: async ({ body }) => charge(body.id, body.cents) }, {
 *   publisher: pubsubPublisher(pubsub),
 *   deadLetterTopic: 'dead-letters',
 *   once: dedup(firestoreClaims(firestore)),
 * });
 * receive(pubsub.subscription('orders-sub'), handler, { consumer: 'billing' });
 */
export function guarded<Body>(
  handler: Handler | Readonly<{ schema: BodySchema<Body>; handle: TypedHandler<Body> }>,
  options: GuardedOptions,
): GuardedHandler {
  checkOptions<GuardedOptions>(options, SHAPE);
  const { publisher, deadLetterTopic, retryLater, later, inOrder, once } = options;
  const { select, debounce, latest, expire, returnSubscription } = options;
  const { attributes = checkAttributes({ applied: ['later', 'inOrder'] }) } = options;
  checkCombination(options);
  const deadLetters = deadLettering(publisher, deadLetterTopic);
  const claimed = once === undefined ? [] : inOrder === undefined ? [once, deadLetters] : [once];
  const check = expire && expiryCheck(expire, inOrder && deadLetters);
  const checked = check && checkedVariants.get(handler)?.(check);
  const expiry = check && checked === undefined ? startingAfter(check) : undefined;
  const inner = compose(checked ?? plain(handler), present([...claimed, expiry, publishing(publisher)]));
  const outer = present([
    returnSubscription === undefined ? undefined : markReturns(returnSubscription),
    ...(select === undefined ? [] : [publishDeadLetters(publisher, deadLetterTopic), select]),
    deadLetters,
    attributes,
    expire && (later ?? retryLater) && keepDueTime,
    retryLater,
    later ?? debounce,
    inOrder ?? latest,
  ]);
  return Object.assign(compose(inner, outer), { inner });
}

const present = (stages: readonly (Middleware | undefined)[]): readonly Middleware[] =>
  stages.filter((stage) => stage !== undefined);

/** Compares short names, because a delivery may name the project by its ID or by its number. */
function markReturns(subscription: string): Middleware {
  const shortName = (name = ''): string => name.slice(name.lastIndexOf('/') + 1);
  const expected = shortName(subscription);
  return (next) => (message, context) => {
    if (shortName(message.subscription) !== expected) return next(message, context);
    if (message.attributes[ATTRIBUTE.deadLetterReason] !== 'SELECTOR_FAILED')
      return next(message, { ...context, isReturn: true });
    // A relaunched message that failed at a selector has not been delayed or debounced yet.
    return next(
      { ...message, attributes: without(message.attributes, [ATTRIBUTE.deadLetterReason]) },
      context,
    );
  };
}

/** `later` and `retryLater` remove `delay` and `deliverAt` from an overdue message, and expiry needs its due time. */
const keepDueTime: Middleware = (next) => (message, context) => {
  const dueMs = dueMsOf(message);
  const due = dueMs !== undefined && new Date(dueMs).toISOString();
  const attributes = { ...message.attributes, ...(due && { [ATTRIBUTE.deliveredAfter]: due }) };
  return next({ ...message, attributes }, { ...context, hasExpiry: true });
};

/**
 * Runs `expire` apart from the handler, so that the inbox can call it inside its claim. In a stream, an expired message
 * is done once its dead letter is confirmed, so it never blocks.
 */
function expiryCheck(expire: Middleware, streamDeadLetters: Middleware | undefined): StartCheck {
  const judge = compose(async () => ack(), present([streamDeadLetters, expire]));
  return async (message, context) => {
    const outcome = await judge(message, context);
    if (outcome.kind === 'ack' && outcome.reason === 'handled') return undefined;
    if (outcome.kind !== 'deadLetter' || outcome.published !== true) return outcome;
    context.log.warn('dead-lettered', {
      messageId: message.id,
      code: 'EXPIRED',
      error: textOf(outcome.error),
    });
    return ack('expired');
  };
}

const startingAfter =
  (check: StartCheck): Middleware =>
  (next) =>
  async (message, context) =>
    (await check(message, context)) ?? next(message, context);

function checkCombination(options: GuardedOptions): void {
  const { select, retryLater, later, debounce, inOrder, latest, returnSubscription } = options;
  const gap = 'only one of them, because a dropped number would leave a gap';
  if (debounce && inOrder) throw refusedAs('debounce', 'set together with inOrder', gap);
  if (latest && inOrder) throw refusedAs('latest', 'set together with inOrder', gap);
  if (debounce && later) throw refusedAs('debounce', 'set together with later', 'only one of them');
  if (returnSubscription === undefined && (debounce ?? (select && (later ?? retryLater)))) {
    const accepted = 'the subscription of a private return topic, so that a message is not delayed twice';
    throw refusedAs('returnSubscription', 'missing', accepted);
  }
}

const SHAPE: Shape<Required<GuardedOptions>> = {
  publisher: required(aPublisher),
  deadLetterTopic: required(text),
  attributes: callable,
  retryLater: callable,
  later: callable,
  inOrder: callable,
  once: callable,
  select: callable,
  debounce: callable,
  latest: callable,
  expire: callable,
  returnSubscription: text,
};

function plain<Body>(
  handler: Handler | Readonly<{ schema: BodySchema<Body>; handle: TypedHandler<Body> }>,
): Handler {
  if (typeof handler === 'function') return handler;
  checkOptions(handler, { schema: required(standardSchema), handle: required(callable) }, 'handler');
  return withBody(handler.schema, handler.handle);
}
