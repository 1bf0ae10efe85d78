/**
 * The last error of each failing message, for Desk. Subscribers run in the user's process, so `guarantees()` posts their
 * errors to the stack. Only messages that are still in their subscription, or that wait for a retry in the delay queue, are
 * reported.
 */
import { basename } from 'node:path/posix';
import type { TasksLook } from '../../cloud-tasks/inspector.ts';
import { decodeJson } from '../../../../shared/src/input/index.ts';
import type { PubsubLook } from '../../pubsub/inspector.ts';

type Failure = Readonly<{ code: string; error: string }>;
/** The failure of a pushed message that returns through the task with the ID `task`. */
type Rescheduled = Readonly<{ consumer: string; task: string; report: object }>;

type HandlerFailures = Readonly<{
  /** Records a failure. Returns false if the body is not a valid failure report. */
  add(body: Buffer): boolean;
  /** Returns the consumer's failing messages, oldest first. */
  of(consumer: string, subscriptions: readonly string[]): readonly object[];
}>;

const MAX_MESSAGES = 1_000;
const MAX_TEXT_LENGTH = 300;

export function handlerFailures({
  pubsub,
  tasks,
}: Readonly<{ pubsub?: PubsubLook | undefined; tasks?: TasksLook | undefined }>): HandlerFailures {
  const failures = new Map<string, Failure>();
  const rescheduled: Rescheduled[] = [];
  const inDelayQueue = (consumer: string): readonly object[] => {
    const candidates = rescheduled.filter((each) => each.consumer === consumer);
    if (candidates.length === 0) return [];
    const taskIds = new Set(tasks?.tasks(MAX_MESSAGES).map(({ name }) => basename(name)));
    return candidates.filter(({ task }) => taskIds.has(task)).map(({ report }) => report);
  };
  return {
    add(body) {
      const { consumer, messageId, code, error, task, attempt } = parseFailureReport(body);
      if (typeof consumer !== 'string' || typeof messageId !== 'string') return false;
      if (typeof code !== 'string' || typeof error !== 'string') return false;
      const failure = { code: code.slice(0, MAX_TEXT_LENGTH), error: error.slice(0, MAX_TEXT_LENGTH) };
      if (typeof task === 'string') {
        const report = { messageId, failures: Number(attempt), ...failure };
        if (rescheduled.push({ consumer, task, report }) > MAX_MESSAGES) rescheduled.shift();
        return true;
      }
      const key = keyOf(consumer, messageId);
      failures.delete(key);
      failures.set(key, failure);
      const [oldestKey] = failures.keys();
      if (failures.size > MAX_MESSAGES && oldestKey !== undefined) failures.delete(oldestKey);
      return true;
    },
    of: (consumer, subscriptions) => [
      ...inDelayQueue(consumer),
      ...subscriptions
        .flatMap((name) => pubsub?.waiting(name, MAX_MESSAGES) ?? [])
        .flatMap(({ message: { messageId, attributes }, publishTimeMs, failures: failureCount }) => {
          const failure = failures.get(keyOf(consumer, messageId));
          // Report the error only if this message has failed at least once. Message IDs are reused after a reset, so
          // the error could belong to an older message.
          if (failure === undefined || failureCount === 0) return [];
          const nacked = { attributes, publishTimeMs };
          return [{ messageId, dedupId: attributes['dedupId'], nacked, failures: failureCount, ...failure }];
        }),
    ],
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
