/**
 * Facts about a handler or a middleware that other stages need when they are assembled. They are kept beside the
 * function, because `Handler` and `Middleware` are plain function types that users implement too.
 */
import type { Context, Handler, Middleware } from './handler.ts';
import type { Message } from './message.ts';
import type { Outcome } from './outcome.ts';

/** The time that must remain of a delivery for a handler to start, and the option that sets it. */
export type MinimumTime = Readonly<{ milliseconds: number; option: string }>;

/** Decides whether a message may start. Returns undefined if it may, and otherwise its outcome. */
export type StartCheck = (message: Message, context: Context) => Promise<Outcome | undefined>;

/** A message's key and version under newest wins. Versions of different kinds cannot be compared. */
export type KeyVersion = Readonly<{ key: string; kind: string; value: bigint }>;

/** These also hold for every handler that `compose` builds around the handler. */
type InheritedTraits = Readonly<{
  /** A receiver or a stream whose timeout is shorter fails at startup. */
  minimumTime?: MinimumTime;
  /** The handler collects batches. */
  isBatch?: true;
  /** The handler is promised no order, whatever its subscription or its messages say. */
  ignoresOrder?: true;
  /** Prepares a message for rescheduling. It is set only if no stage depends on the message's place in a stream. */
  withoutSequence?: (message: Message) => Message;
  /** Reads the version that newest wins compares. Throws PermanentError `SELECTOR_FAILED`. */
  versionOf?: (message: Message) => KeyVersion;
}>;

type Traits = InheritedTraits &
  Readonly<{
    /** Of a handler that detects duplicates itself: builds a variant that runs `check` after that, before its work. */
    withStartCheck?: (check: StartCheck) => Handler;
    /** Of a middleware: its counterpart for returning messages. */
    onReturn?: Middleware;
    /** Of a middleware: reads the values that its selectors also need from a returning message. */
    selectors?: readonly ((message: Message) => string)[];
  }>;

const traitsByTarget = new WeakMap<object, Traits>();

export const traitsOf = (target: object): Traits => traitsByTarget.get(target) ?? {};

export function withTraits<Target extends object>(target: Target, addedTraits: Traits): Target {
  traitsByTarget.set(target, { ...traitsOf(target), ...addedTraits });
  return target;
}

/** Gives `wrapper` the inherited traits of the handlers that it calls. The longest `minimumTime` applies. */
export function inheritTraits(wrapper: Handler, ...wrappedHandlers: readonly Handler[]): Handler {
  for (const handler of wrappedHandlers) {
    const {
      withStartCheck: _withStartCheck,
      minimumTime: handlerMinimumTime,
      ...otherTraits
    } = traitsOf(handler);
    const isLonger =
      handlerMinimumTime &&
      handlerMinimumTime.milliseconds > (traitsOf(wrapper).minimumTime?.milliseconds ?? -1);
    withTraits(wrapper, { ...otherTraits, ...(isLonger && { minimumTime: handlerMinimumTime }) });
  }
  return wrapper;
}
