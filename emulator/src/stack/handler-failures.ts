/**
 * The last error of each failing message, for Desk. Subscribers run in the user's process, so `guarantees()` posts their
 * errors to the stack. Only messages that are still in their subscription are reported.
 */
import { decodeJson } from '../input/index.js';
import type { PubsubLook } from '../pubsub/inspector.ts';

type Failure = Readonly<{ code: string; error: string }>;

type HandlerFailures = Readonly<{
  /** Records a failure. Returns false if the body is not a valid failure report. */
  add(body: Buffer): boolean;
  /** Returns the consumer's failing messages, oldest first. */
  of(consumer: string, subscriptions: readonly string[]): readonly object[];
}>;

const MAX_MESSAGES = 1_000;
const MAX_TEXT_LENGTH = 300;

export function handlerFailures(pubsub: PubsubLook | undefined): HandlerFailures {
  const failures = new Map<string, Failure>();
  return {
    add(body) {
      const { consumer, messageId, code, error } = parseFailureReport(body);
      if (typeof consumer !== 'string' || typeof messageId !== 'string') return false;
      if (typeof code !== 'string' || typeof error !== 'string') return false;
      const key = keyOf(consumer, messageId);
      failures.delete(key);
      failures.set(key, { code: code.slice(0, MAX_TEXT_LENGTH), error: error.slice(0, MAX_TEXT_LENGTH) });
      const [oldestKey] = failures.keys();
      if (failures.size > MAX_MESSAGES && oldestKey !== undefined) failures.delete(oldestKey);
      return true;
    },
    of: (consumer, subscriptions) =>
      subscriptions
        .flatMap((name) => pubsub?.waiting(name, MAX_MESSAGES) ?? [])
        .flatMap(({ message: { messageId, attributes }, failures: failureCount }) => {
          const failure = failures.get(keyOf(consumer, messageId));
          // Report the error only if this message has failed at least once. Message IDs are reused after a reset, so
          // the error could belong to an older message.
          if (failure === undefined || failureCount === 0) return [];
          return [{ messageId, dedupId: attributes['dedupId'], failures: failureCount, ...failure }];
        }),
  };
}

const keyOf = (consumer: string, messageId: string): string => JSON.stringify([consumer, messageId]);

function parseFailureReport(body: Buffer): Readonly<Record<string, unknown>> {
  try {
    return Object(decodeJson(body.toString(), 'the failure', String)) as Record<string, unknown>;
  } catch {
    return {};
  }
}
