/**
 * Do the windows fit each other? Record lifetime, lease, waiting, deadlines and retention are set in different places,
 * and each looks right by itself. Pure: the caller passes the values that it knows, and what is not known is not judged.
 */
import { pauseAfter } from '../async/backoff.ts';
import { type Duration, formatDuration, toMilliseconds } from '../core/duration.ts';
import type { SubscriptionWindows } from '../core/subscription-windows.ts';
import { type DedupOptions, dedupWindows, SUBSCRIPTION_RETENTION_MS } from './settings.ts';
import { checkOptions, duration, flag, number, oneOf, objectOf, text } from '../core/options.ts';

/** The time limits of one consumer, which `checkTimeouts` compares. */
export type Windows = Readonly<{
  /** Of the middleware: `{}` stands for its defaults. Absent: there is no such middleware. */
  dedup?: Pick<DedupOptions, 'lease' | 'retention' | 'waitBudget' | 'minimumHandlerTime'>;
  /**
   * How long one delivery may take: the same option of `receive` and `httpEndpoint`. Absent: not known, and not judged.
   */
  handlerTimeout?: Duration;
  /** The platform's limit on a request. Absent: not known, and not judged. */
  functionTimeout?: Duration;
  /** `push`: the ack deadline is all the time a delivery has. `pull`: the client extends it. Default: `push`. */
  deliveryType?: 'push' | 'pull';
  /** Absent: not known, and not judged. */
  subscription?: SubscriptionWindows;
  /** `maxmemory-policy` of Redis. Absent: not known, and not judged. */
  evictionPolicy?: string;
  /** How long after a publish its publisher may publish the same `dedupId` again. Absent: never. */
  publisherRepeatsWithin?: Duration;
  /** Where `once` stands behind `later`: by how much the delays of two copies may differ. Absent: not at all. */
  delaySpread?: Duration;
  /** Where `once` stands behind `later`: the longest outage of the republisher to survive. Absent: not judged. */
  republisherOutage?: Duration;
}>;

/** Settings that do not fit each other, as `checkTimeouts` reports them. */
export type ConfigurationProblem = Readonly<{
  /** Stable: what programs branch on. */
  code: string;
  /** One line: what, its value, the consequence, what to change. */
  text: string;
}>;

/** What is compared. The desk looks values up by these names, so they are codes. */
export type Quantity =
  | 'record lifetime'
  | 'lease'
  | 'message retention'
  | 'reach of a seek'
  | 'latest copy'
  | 'outage of the republisher'
  | 'handler timeout'
  | 'function timeout'
  | 'least time for a handler'
  | 'least time to wait and handle'
  | 'ack deadline'
  | 'delivery attempts'
  | 'attempts during one claim'
  | 'pauses of all attempts'
  | 'a short outage'
  | 'eviction policy'
  | 'the safe policy'
  | 'outbox retention'
  | 'latest repair'
  | 'gap timeout'
  | 'two sweeps'
  | 'wait for a lost task'
  | 'dead-letter retention'
  | 'longest retention'
  | 'lateness of the queue'
  | 'twice the p99 of a delivery';

/** One side of a comparison: what it is, and its value with its unit. */
type Side = readonly [name: Quantity, value: string];

/** What must hold between two values. `text` says what follows where it does not. */
export type Comparison = ConfigurationProblem &
  Readonly<{ left: Side; must: '≥' | '>' | '='; right: Side; holds: boolean }>;

type Length = readonly [name: Quantity, milliseconds: number];

export const compareLengths = (
  left: Length,
  must: '≥' | '>',
  right: Length,
): Omit<Comparison, keyof ConfigurationProblem> => ({
  left: [left[0], formatDuration(left[1])],
  must,
  right: [right[0], formatDuration(right[1])],
  holds: must === '>' ? left[1] > right[1] : left[1] >= right[1],
});

/** A store or a target that is down for less than this should not cost a message its attempts. */
const OUTAGE_MS = 60_000;

/**
 * One entry for each thing that does not fit. Throws ConfigError for a value that is not a duration.
 *
 * @example
 * for (const { code, text } of checkTimeouts({ dedup: {}, handlerTimeout: '60s', subscription: { ackDeadlineMs: 30_000 } })) {
 *   log.warn(text, { code }); // ACK_DEADLINE_TOO_SHORT
 * }
 */
export function checkTimeouts(windows: Windows): readonly ConfigurationProblem[] {
  return compareWindows(windows).flatMap(({ code, text, holds }) => (holds ? [] : [{ code, text }]));
}

/**
 * @deprecated Use `checkTimeouts`, which is the same function.
 *
 * @example
 * const problems = checkWindows({ dedup: {}, handlerTimeout: '60s' });
 */
export const checkWindows: typeof checkTimeouts = checkTimeouts;

/** Every comparison that the known values allow, also those that hold. Throws as `checkTimeouts` does. */
export function compareWindows(windows: Windows): readonly Comparison[] {
  checkOptions<Windows>(
    windows,
    {
      dedup: objectOf<Required<NonNullable<Windows['dedup']>>>({
        lease: duration,
        retention: duration,
        waitBudget: duration,
        minimumHandlerTime: duration,
      }),
      handlerTimeout: duration,
      functionTimeout: duration,
      deliveryType: oneOf('push', 'pull'),
      subscription: objectOf<Required<SubscriptionWindows>>({
        ackDeadlineMs: number,
        messageRetentionMs: number,
        topicRetentionMs: number,
        hasSnapshots: flag,
        maxDeliveryAttempts: number,
        minimumBackoffMs: number,
        maximumBackoffMs: number,
      }),
      evictionPolicy: text,
      publisherRepeatsWithin: duration,
      delaySpread: duration,
      republisherOutage: duration,
    },
    'windows',
  );
  const { dedup, subscription = {}, deliveryType = 'push', evictionPolicy } = windows;
  const known = {
    timeoutMs: optional(windows.handlerTimeout, 'handlerTimeout'),
    functionMs: optional(windows.functionTimeout, 'functionTimeout'),
    ackMs: deliveryType === 'push' ? subscription.ackDeadlineMs : undefined,
  };
  const { leaseMs, retentionMs, waitBudgetMs, minimumHandlerMs } = dedupWindows(dedup ?? {});
  const once = { leaseMs, retentionMs, waitMs: waitBudgetMs, minimumMs: minimumHandlerMs };
  return [
    ...(dedup === undefined
      ? []
      : [...retention(once, subscription), ...repeats(once, windows), ...starts(known, once)]),
    ...deadlines(known),
    ...(dedup === undefined ? [] : inProgress(known, once, subscription)),
    ...outage(subscription),
    ...eviction(evictionPolicy),
  ];
}

type Once = Readonly<{ leaseMs: number; retentionMs: number; waitMs: number; minimumMs: number }>;
type Known = Readonly<{
  timeoutMs: number | undefined;
  functionMs: number | undefined;
  /** Undefined where it ends nothing. */
  ackMs: number | undefined;
}>;

/** The longest that a snapshot lives, less the age of its oldest message: https://cloud.google.com/pubsub/docs/replay-overview */
const SNAPSHOT_MS = 7 * 86_400_000;

function* retention(
  { retentionMs, leaseMs }: Once,
  { messageRetentionMs, topicRetentionMs = 0, hasSnapshots = false }: SubscriptionWindows,
): Generator<Comparison> {
  const keptMs = messageRetentionMs ?? SUBSCRIPTION_RETENTION_MS;
  const whose =
    messageRetentionMs === undefined
      ? 'a subscription keeps messages by default'
      : 'the subscription keeps messages';
  yield {
    code: 'RETENTION_TOO_SHORT',
    ...compareLengths(['record lifetime', retentionMs], '≥', ['message retention', keptMs]),
    text: `retention is ${formatDuration(retentionMs)}, but ${whose} for ${formatDuration(keptMs)}: one that comes back later than its record runs again; set retention to more than ${formatDuration(keptMs)}`,
  };
  const snapshotMs = hasSnapshots ? SNAPSHOT_MS : 0;
  const seekMs = Math.max(topicRetentionMs, snapshotMs);
  // What comes back without a seek is judged above.
  if (keptMs < seekMs) {
    const where =
      topicRetentionMs >= snapshotMs ? 'the topic keeps them' : 'there is a snapshot of the topic';
    yield {
      code: 'SEEK_OUTLIVES_RECORDS',
      ...compareLengths(['record lifetime', retentionMs], '≥', ['reach of a seek', seekMs]),
      text: `retention is ${formatDuration(retentionMs)}, but a seek can bring back messages of up to ${formatDuration(seekMs)} (${where}): those whose record has ended run again; set retention to more than ${formatDuration(seekMs)}, or seek no further back than ${formatDuration(retentionMs)}`,
    };
  }
  yield {
    code: 'LEASE_TOO_LONG',
    ...compareLengths(['record lifetime', retentionMs], '>', ['lease', leaseMs]),
    text: `lease is ${formatDuration(leaseMs)} and retention ${formatDuration(retentionMs)}: a record would end before the claim that it replaces; set lease below retention`,
  };
}

function* repeats({ retentionMs }: Once, windows: Windows): Generator<Comparison> {
  const { publisherRepeatsWithin = '0s', delaySpread = '0s', republisherOutage, subscription } = windows;
  const record: Length = ['record lifetime', retentionMs];
  const apartMs = toMilliseconds(publisherRepeatsWithin) + toMilliseconds(delaySpread);
  if (apartMs > 0) {
    const latestMs = apartMs + (subscription?.messageRetentionMs ?? SUBSCRIPTION_RETENTION_MS);
    yield {
      code: 'REPEAT_OUTLIVES_RECORDS',
      ...compareLengths(record, '≥', ['latest copy', latestMs]),
      text: `retention is ${formatDuration(retentionMs)}, but a copy may be published ${formatDuration(apartMs)} after the first and then wait in the subscription: it would run again; set retention to at least ${formatDuration(latestMs)}`,
    };
  }
  if (republisherOutage !== undefined) {
    yield {
      code: 'TASK_OUTLIVES_RECORDS',
      ...compareLengths(record, '≥', ['outage of the republisher', toMilliseconds(republisherOutage)]),
      text: `retention is ${formatDuration(retentionMs)}, but the republisher may be down for ${republisherOutage}: a task that it published and did not answer would run again afterwards; set retention to at least ${republisherOutage}`,
    };
  }
}

function* starts({ timeoutMs }: Known, { minimumMs, waitMs }: Once): Generator<Comparison> {
  if (timeoutMs === undefined) return;
  yield {
    code: 'NOTHING_STARTS',
    ...compareLengths(['handler timeout', timeoutMs], '>', ['least time for a handler', minimumMs]),
    text: `minimumHandlerTime is ${formatDuration(minimumMs)}, but a delivery may take ${formatDuration(timeoutMs)}: no handler is ever started, every message is refused; set minimumHandlerTime well below the delivery's time`,
  };
  if (waitMs > 0 && minimumMs < timeoutMs) {
    yield {
      code: 'NO_TIME_TO_WAIT',
      ...compareLengths(['handler timeout', timeoutMs], '≥', [
        'least time to wait and handle',
        minimumMs + Math.min(waitMs, minimumMs),
      ]),
      text: `a delivery may take ${formatDuration(timeoutMs)}, of which ${formatDuration(minimumMs)} are kept for the handler: only ${formatDuration(timeoutMs - minimumMs)} of the waitBudget of ${formatDuration(waitMs)} are left, and duplicates in progress are refused early; give a delivery more time`,
    };
  }
}

function* deadlines({ timeoutMs, functionMs, ackMs }: Known): Generator<Comparison> {
  if (timeoutMs !== undefined && functionMs !== undefined) {
    yield {
      code: 'FUNCTION_TIMEOUT_TOO_SHORT',
      ...compareLengths(['function timeout', functionMs], '>', ['handler timeout', timeoutMs]),
      text: `the platform ends a request after ${formatDuration(functionMs)}, but a delivery may take ${formatDuration(timeoutMs)}: handlers are cut off and their claims stay until the lease ends; set the function's timeout above the handler's`,
    };
  }
  if (ackMs === undefined) return;
  if (timeoutMs !== undefined) {
    yield {
      code: 'ACK_DEADLINE_TOO_SHORT',
      ...compareLengths(['ack deadline', ackMs], '≥', ['handler timeout', timeoutMs]),
      text: `the ack deadline is ${formatDuration(ackMs)}, but a delivery may take ${formatDuration(timeoutMs)}: messages come again while they are handled, and each time counts as an attempt; set the ack deadline to at least ${formatDuration(timeoutMs)} (at most 10 minutes), or the handler's time below it`,
    };
  }
  if (timeoutMs === undefined && functionMs !== undefined) {
    yield {
      code: 'ACK_DEADLINE_TOO_SHORT',
      ...compareLengths(['ack deadline', ackMs], '≥', ['function timeout', functionMs]),
      text: `the ack deadline is ${formatDuration(ackMs)}, but a request may take ${formatDuration(functionMs)}: messages come again while they are handled; set the ack deadline to at least ${formatDuration(functionMs)} (at most 10 minutes)`,
    };
  }
}

function* inProgress(
  { timeoutMs, ackMs }: Known,
  { leaseMs, waitMs, minimumMs }: Once,
  { maxDeliveryAttempts, minimumBackoffMs = 0 }: SubscriptionWindows,
): Generator<Comparison> {
  if (maxDeliveryAttempts === undefined) return;
  const room = Math.max(0, (timeoutMs ?? Number.POSITIVE_INFINITY) - minimumMs);
  // One refusal: the wait, cut by the delivery's own end and the ack deadline, then the pause.
  const roundMs = Math.max(1, Math.min(waitMs, room, ackMs ?? Number.POSITIVE_INFINITY) + minimumBackoffMs);
  // After a crash a claim remains for a lease. A handler that outlives the ack deadline holds it for its whole time.
  const outlives = ackMs !== undefined && timeoutMs !== undefined && ackMs < timeoutMs;
  const heldMs = outlives ? Math.max(leaseMs, timeoutMs - ackMs) : leaseMs;
  const used = 1 + Math.ceil(heldMs / roundMs);
  yield {
    code: 'DEAD_LETTERED_IN_PROGRESS',
    left: ['delivery attempts', String(maxDeliveryAttempts)],
    must: '>',
    right: ['attempts during one claim', String(used)],
    holds: maxDeliveryAttempts > used,
    text: `a claim can last ${formatDuration(heldMs)} and a refused delivery comes again after ${formatDuration(roundMs)}: that makes ${used} attempts, and the dead-letter policy takes a message after ${maxDeliveryAttempts}, although it is only being worked on; raise maxDeliveryAttempts, waitBudget or the minimum backoff, or shorten the lease`,
  };
}

function* outage(subscription: SubscriptionWindows): Generator<Comparison> {
  const { maxDeliveryAttempts } = subscription;
  if (maxDeliveryAttempts === undefined) return;
  const outageMs = backoffs(subscription, maxDeliveryAttempts - 1);
  yield {
    code: 'DEAD_LETTERED_IN_OUTAGE',
    ...compareLengths(['pauses of all attempts', outageMs], '≥', ['a short outage', OUTAGE_MS]),
    text: `the pauses of ${maxDeliveryAttempts} attempts make ${formatDuration(outageMs)}: a store or a target that is down for longer sends good messages to the dead-letter policy's topic; set a retry policy (minimum backoff 10s, maximum 600s) or more attempts`,
  };
}

/** The sum of the pauses, each twice the one before: https://cloud.google.com/pubsub/docs/handling-failures */
function backoffs(
  { minimumBackoffMs = 0, maximumBackoffMs = 600_000 }: SubscriptionWindows,
  pauses: number,
): number {
  let sum = 0;
  for (let pause = 0; pause < pauses; pause += 1)
    sum += pauseAfter(pause + 1, { minMs: minimumBackoffMs, maxMs: maximumBackoffMs });
  return sum;
}

function* eviction(policy: string | undefined): Generator<Comparison> {
  if (policy === undefined) return;
  yield {
    code: 'RECORDS_EVICTED',
    left: ['eviction policy', policy],
    must: '=',
    right: ['the safe policy', 'noeviction'],
    holds: policy === 'noeviction',
    text: `Redis has maxmemory-policy ${policy}: a record that is evicted lets its message run again; use noeviction`,
  };
}

const optional = (value: Duration | undefined, name: string): number | undefined =>
  value === undefined ? undefined : toMilliseconds(value, name);
