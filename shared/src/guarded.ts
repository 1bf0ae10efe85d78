/**
 * Wraps a handler in middleware, in the order that their guarantees require.
 *
 * From outermost to innermost: selectors, dead-lettering and attribute checks, `retryLater`, delay or debounce,
 * ordering or newest wins, deduplication, expiry, publishing, the handler.
 *
 * With `once`, the handler's dead letters are published before the claim is released. With `inOrder` they are not,
 * because the `onPoison` policy decides whether a failed message keeps its place in the stream.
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
  /** Publishes dead letters and the messages that the handler returns. Create it with `pubsubPublisher(client)`. */
  publisher: Publisher;
  /**
   * The topic for messages that can never succeed: a topic ID in the publisher's project, or `projects/…/topics/…`.
   * Give the topic a subscription, or Pub/Sub discards its messages.
   */
  deadLetterTopic: string;
  /**
   * Checks for misspelled or unsupported attributes. Create it with `checkAttributes(options)`. By default,
   * misspelled names such as `dedupID` are logged.
   */
  attributes?: Middleware;
  /**
   * Retries a message through Cloud Tasks instead of nacking it. Create it with `retryLater(queue, options)`.
   * Default: none.
   */
  retryLater?: Middleware;
  /** Delayed delivery. Create it with `delay(queue, options)`. By default, a message is handled when it arrives. */
  later?: Middleware;
  /**
   * Ordering. Pass the `middleware` of `orderedDelivery(store, options)`. By default, messages run in order of
   * arrival.
   */
  inOrder?: Middleware;
  /** Deduplication. Create it with `dedup(claims, options)`. By default, every delivery runs the handler. */
  once?: Middleware;
  /**
   * Reads IDs, due times and sequence numbers from the body or from other attributes. Create it with
   * `select(selectors)`. Default: none.
   */
  select?: Middleware;
  /**
   * Delivers only the last message of a burst. Create it with `debounce(queue, options)`, and use it instead of
   * `later`. Default: none.
   */
  debounce?: Middleware;
  /**
   * Drops outdated versions of a key. Create it with `latest(store, options)`, and use it instead of `inOrder`.
   * Default: none.
   */
  latest?: Middleware;
  /** Stops old messages from starting. Create it with `expire(options)`. By default, messages never expire. */
  expire?: Middleware;
  /**
   * The subscription of the private topic to which `later`, `debounce` and `retryLater` return messages (default: none).
   * Its messages skip debounce and the delay and schedule selectors. `debounce` requires it, and so does `select`
   * together with `later` or `retryLater`.
   */
  returnSubscription?: string;
}>;

/**
 * The handler to pass to a receiver. Pass its `inner` handler to the sweep of `orderedDelivery`, which runs held
 * messages.
 */
export type GuardedHandler = Handler & Readonly<{ inner: Handler }>;

/**
 * Wraps your handler in dead-lettering and in the middleware that you pass, in the correct order. A message with
 * invalid attributes, or with a body that fails the schema, is dead-lettered.
 *
 * Throws ConfigError `INVALID_OPTION` if the handler, the publisher or a middleware is invalid.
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
  const gap = 'only one of the two options, because a dropped message would leave a gap in its stream';
  if (debounce && inOrder) throw refusedAs('debounce', 'set together with inOrder', gap);
  if (latest && inOrder) throw refusedAs('latest', 'set together with inOrder', gap);
  if (debounce && later)
    throw refusedAs('debounce', 'set together with later', 'only one of the two options');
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
