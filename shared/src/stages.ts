/**
 * The stages of a consumer, in the order that their guarantees require. `guarded`, `guarantees()` and the functions
 * all assemble their handlers from this list.
 *
 * A message arrives through the consumer's subscription. After a delay, a burst or a retry, it returns through the
 * return subscription. Each stage declares on which of the two routes it runs.
 */
import { ATTRIBUTE, SEQUENCE_ATTRIBUTES, without } from './core/attributes.ts';
import { textOf } from './core/errors.ts';
import { compose } from './core/compose.ts';
import type { Handler, Middleware } from './core/handler.ts';
import type { Message } from './core/message.ts';
import { ack } from './core/outcome.ts';
import { isResentAs, withoutArrivalRequest } from './core/resent.ts';
import { inheriting, type StartCheck, traitsOf, withTraits } from './core/traits.ts';
import { deadLettering, publishDeadLetters } from './dead-letter/dead-lettering.ts';
import type { Publisher } from './publish/publisher.ts';
import { publishing } from './publish/publishing.ts';

/** The middleware that a consumer can have. */
export const STAGE_OPTIONS = [
  'select',
  'attributes',
  'debounce',
  'retryLater',
  'later',
  'inOrder',
  'latest',
  'once',
  'expire',
] as const;

export type StageOption = (typeof STAGE_OPTIONS)[number];

type Parts = Readonly<Partial<Record<StageOption, Middleware>>> &
  Readonly<{ handler: Handler; publisher: Publisher; deadLetterTopic: string; returnSubscription?: string }>;

type Stage = Readonly<{
  name: string;
  runs: 'onArrival' | 'onReturn' | 'always';
  /** Returns undefined if the consumer does not have the stage. */
  build(parts: Parts): Middleware | undefined;
}>;

const deadLetters = ({ publisher, deadLetterTopic }: Parts): Middleware =>
  deadLettering(publisher, deadLetterTopic);

/** From outermost to innermost. */
const STAGES: readonly Stage[] = [
  { name: 'route', runs: 'always', build: markRoute },
  // Selectors can replace an invalid attribute, so they run before the attributes are validated.
  {
    name: 'selector dead letters',
    runs: 'always',
    build: ({ select, publisher, deadLetterTopic }) =>
      select && publishDeadLetters(publisher, deadLetterTopic),
  },
  { name: 'select', runs: 'always', build: ({ select }) => select },
  { name: 'dead letters', runs: 'always', build: deadLetters },
  { name: 'attributes', runs: 'always', build: ({ attributes }) => attributes },
  // Debounce comes before `retryLater`, which would otherwise return a message that has not joined its burst.
  { name: 'debounce', runs: 'onArrival', build: ({ debounce }) => debounce },
  { name: 'retry later', runs: 'always', build: ({ retryLater }) => retryLater },
  // A returning message has no delay left, unless Desk retries it before it was due.
  { name: 'later', runs: 'always', build: ({ later }) => later },
  {
    name: 'burst order',
    runs: 'onReturn',
    build: ({ debounce }) => debounce && (traitsOf(debounce).onReturn ?? debounce),
  },
  { name: 'in order', runs: 'always', build: ({ inOrder }) => inOrder },
  { name: 'latest', runs: 'always', build: ({ latest }) => latest },
  { name: 'once', runs: 'always', build: ({ once }) => once },
  // A dead letter is published before its claim is released. In a stream, `onPoison` decides about it instead.
  {
    name: 'claimed dead letters',
    runs: 'always',
    build: (parts) => (parts.once && !parts.inOrder ? deadLetters(parts) : undefined),
  },
  // Expiry comes after `once`, so that a late copy of a completed message is still a duplicate.
  {
    name: 'expire',
    runs: 'always',
    build: (parts) =>
      traitsOf(parts.handler).withStartCheck ? undefined : startingAfter(expiryCheck(parts)),
  },
  { name: 'publish', runs: 'always', build: ({ publisher }) => publishing(publisher) },
];

/** A stream runs a held message without a delivery, through the stages from here on. */
const FIRST_INNER = STAGES.findIndex(({ name }) => name === 'once');

/** Returns the handler inside all of its stages, and inside only those that follow ordering. */
export function assembleStages(parts: Parts): Readonly<{ outer: Handler; inner: Handler }> {
  const build = (stages: readonly Stage[]): Middleware[] =>
    stages.flatMap((stage) => {
      const middleware = stage.build(parts);
      return middleware === undefined ? [] : [onRoute(stage.runs, middleware)];
    });
  const check = expiryCheck(parts);
  const handler = (check && traitsOf(parts.handler).withStartCheck?.(check)) ?? parts.handler;
  const inner = compose(handler, build(STAGES.slice(FIRST_INNER)));
  const isUnordered = !parts.inOrder && (parts.debounce ?? parts.latest ?? traitsOf(handler).ignoresOrder);
  if (isUnordered) withTraits(inner, { withoutSequence: sequenceRemover(parts) });
  return { outer: compose(inner, build(STAGES.slice(0, FIRST_INNER))), inner };
}

function onRoute(runs: Stage['runs'], middleware: Middleware): Middleware {
  if (runs === 'always') return middleware;
  return (next) => {
    const stage = compose(next, [middleware]);
    const [onArrival, onReturn] = runs === 'onArrival' ? [stage, next] : [next, stage];
    return inheriting(
      (message, context) => (context.isReturn ? onReturn : onArrival)(message, context),
      stage,
    );
  };
}

/** Sets `context.isReturn` and `context.hasExpiry`. */
function markRoute({ returnSubscription, expire }: Parts): Middleware {
  // A delivery may name the project by its ID or by its number.
  const shortName = (name = ''): string => name.slice(name.lastIndexOf('/') + 1);
  const returning = returnSubscription && shortName(returnSubscription);
  const flags = expire && { hasExpiry: true };
  return (next) => (message, context) => {
    const isReturn = shortName(message.subscription) === returning;
    if (isReturn && isResentAs(message, 'arrival'))
      return next(withoutArrivalRequest(message), { ...context, ...flags });
    return next(
      message,
      isReturn || flags ? { ...context, ...flags, ...(isReturn && { isReturn }) } : context,
    );
  };
}

/** The sequence attributes stay if a selector reads them, because it runs again when the message returns. */
function sequenceRemover(parts: Parts): (message: Message) => Message {
  const selectors = STAGE_OPTIONS.flatMap((option) => traitsOf(parts[option] ?? {}).selectors ?? []);
  const valueOf = (read: (message: Message) => string, message: Message): string | undefined => {
    try {
      return read(message);
    } catch {
      return undefined;
    }
  };
  return (message) => {
    if (message.attributes[ATTRIBUTE.sequence] === undefined) return message;
    const attributes = without(message.attributes, [...SEQUENCE_ATTRIBUTES, ATTRIBUTE.fencingToken]);
    const removed = { ...message, attributes };
    return selectors.every((read) => valueOf(read, removed) === valueOf(read, message)) ? removed : message;
  };
}

/**
 * Runs `expire` apart from the handler, so that the inbox can call it inside its claim. In a stream, an expired message
 * is done once its dead letter is confirmed, so it never blocks.
 */
function expiryCheck(parts: Parts): StartCheck | undefined {
  const { expire, inOrder } = parts;
  if (expire === undefined) return undefined;
  const judge = compose(async () => ack(), inOrder ? [deadLetters(parts), expire] : [expire]);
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

const startingAfter = (check: StartCheck | undefined): Middleware | undefined =>
  check && ((next) => async (message, context) => (await check(message, context)) ?? next(message, context));
