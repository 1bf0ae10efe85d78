/**
 * The operator API for sagas: inspect, list, cancel, retry and settle instances. Only the orchestrator has the
 * definitions, so each change is sent to it as a message. The result is read from the instance's history, under the
 * call's ID.
 *
 * A call that is repeated with the same ID is applied once and returns the same result.
 */
import { randomUUID } from 'node:crypto';
import { type BackoffRange, exponentialBackoffMs } from '../async/backoff.ts';
import { type Clock, sleep, systemClock } from '../core/clock.ts';
import { type Duration, toMilliseconds } from '../core/duration.ts';
import { TransientError } from '../core/errors.ts';
import {
  checkOptions,
  clock as checkClock,
  duration,
  flag,
  oneOf,
  port,
  publisher as checkPublisher,
  required,
  text,
  integer,
  durationFrom,
} from '../core/options.ts';
import type { Publisher } from '../publish/publisher.ts';
import type { OperatorAction } from './attributes.ts';
import { type Instance, isEnded, SAGA_STATES, type SagaState } from './instance.ts';
import { sagaJsonOf } from './json.ts';
import { operatorMessage } from './messages.ts';
import { checkSettleSize, type OperatorResult, type SettledOutcome } from './operations.ts';
import type { SagaStore } from './saga-store.ts';
import { type SagaView, viewOf } from './view.ts';

export type SagasOptions = Readonly<{
  /** The orchestrator's consumer name, which scopes its instances. */
  consumer: string;
  /** The orchestrator's topic. */
  topic: string;
  /** Publishes the `cancel`, `retry` and `settle` messages. */
  publisher: Publisher;
  /** Default: the system clock. */
  clock?: Clock;
  /** How long a call waits for the orchestrator's result (default `30s`, at least `1ms`). */
  answerTimeout?: Duration;
}>;

/** Which instances to list, and which page. */
export type SagaListOptions = Readonly<{
  /** Only instances of this saga (default: all sagas). */
  saga?: string;
  /** Only instances in this state (default: all states). */
  state?: SagaState;
  /** True lists only parked instances, which need an operator. False lists only the others (default: both). */
  parked?: boolean;
  /**
   * Only instances of this version (default: all, at least 1). Keep a definition until its version has no unfinished
   * instances.
   */
  version?: number;
  /** Only instances that started more than this long ago (default: all, at least `0ms`). */
  olderThan?: Duration;
  /** The page size (default 100, from 1 to 500). A shorter page is not necessarily the last. */
  pageSize?: number;
  /** The previous page's `nextPageToken`, for the same options (default: the first page). */
  pageToken?: string;
}>;

/** One page of instances. */
export type SagaList = Readonly<{
  sagas: readonly SagaView[];
  /** Absent on the last page. */
  nextPageToken?: string;
}>;

/** The options of `cancel`, `retry` and `settle`. */
export type CallOptions = Readonly<{
  /** An ID for this call. Calls with the same ID are applied once. Default: a random ID. */
  call?: string;
}>;

/** The outcome that an operator records for a step. */
export type SettleOptions = CallOptions &
  Readonly<{
    /** The outcome to record. */
    outcome: SettledOutcome;
    /** Why you are settling the step. It is stored in the instance's history. */
    reason: string;
    /** The reply to pass to the definition's `replied` function if the outcome is `done` (default: none). */
    reply?: unknown;
  }>;

/** The result of an operator's call. */
export type CallAnswer = Readonly<{
  call: string;
  answer:
    | OperatorResult
    /** A definition's function threw, and the instance is parked with its error message. */
    | 'failed'
    /** The instance had already ended. */
    | 'ended'
    /** There is no such instance. */
    | 'unknown';
}>;

/** Operations for inspecting and repairing saga instances. */
export type Sagas = Readonly<{
  inspect(saga: string, id: string): Promise<SagaView | undefined>;
  /** Returns one page of instances, in this order: compensating, parked, running, completed, compensated. */
  list(options?: SagaListOptions): Promise<SagaList>;
  /**
   * Cancels an instance. The result is `cancelling` if it will be compensated, `tooLate` if it will complete, and
   * `asked` if the pivot's participant decides. Rejects with `SAGA_NO_ANSWER` after `answerTimeout`. You can then
   * repeat the call with the same `call` ID.
   */
  cancel(saga: string, id: string, options?: CallOptions): Promise<CallAnswer>;
  /** Resends every unanswered command now. */
  retry(saga: string, id: string, options?: CallOptions): Promise<CallAnswer>;
  /**
   * Records the outcome of an unanswered step in a parked instance. Rejects with `LIMIT_EXCEEDED` if the reason and the
   * reply together exceed 900,000 bytes.
   */
  settle(saga: string, id: string, step: string, options: SettleOptions): Promise<CallAnswer>;
}>;

const DEFAULT_PAGE_SIZE = 100;
const MAX_PAGE_SIZE = 500;
const POLL_BACKOFF: BackoffRange = { minMs: 100, maxMs: 2_000 };

/**
 * Creates the operator API for one orchestrator's instances. Throws ConfigError `INVALID_OPTION` for an invalid option.
 *
 * @example
 * const orders = sagas(firestoreSagas(firestore), { consumer: 'order-sagas', topic: 'saga', publisher });
 * for (const { id, problems } of (await orders.list({ parked: true })).sagas) console.log(id, problems);
 * await orders.settle('place-order', 'order-17', 'ship', { outcome: 'done', reason: 'shipped by hand' });
 */
export function sagas(store: Pick<SagaStore<never>, 'read' | 'list'>, options: SagasOptions): Sagas {
  port(['read', 'list'], 'a saga store, for example firestoreSagas(firestore)')('store', store);
  checkOptions<SagasOptions>(options, {
    consumer: required(text),
    topic: required(text),
    publisher: required(checkPublisher),
    clock: checkClock,
    answerTimeout: durationFrom('1ms'),
  });
  const { consumer, topic, publisher, clock = systemClock(), answerTimeout = '30s' } = options;
  const timeoutMs = toMilliseconds(answerTimeout, 'answerTimeout');
  const refOf = (saga: string, id: string) => ({ consumer, saga, id });

  const findCallResult = (instance: Instance | undefined, action: OperatorAction, call: string) => {
    if (instance === undefined) return 'unknown';
    const recordedResult = instance.history.find(
      ({ id, answer }) => id === call && answer !== undefined,
    )?.answer;
    if (recordedResult !== undefined) return recordedResult as CallAnswer['answer'];
    if (!isEnded(instance)) return undefined;
    if (action !== 'cancel') return 'ended';
    return instance.state === 'completed' ? 'tooLate' : 'cancelling';
  };

  const sendOperatorCall = async (
    saga: string,
    id: string,
    action: OperatorAction,
    body: string,
    callOptions: CallOptions,
  ): Promise<CallAnswer> => {
    const { call = randomUUID() } = callOptions;
    const ref = refOf(saga, id);
    const readResult = async () => findCallResult((await store.read(ref)).instance, action, call);
    const existingResult = await readResult();
    if (existingResult !== undefined) return { call, answer: existingResult };
    await publisher.publish(operatorMessage(ref, action, body, topic, call));
    const deadline = clock.monotonic() + timeoutMs;
    for (let pollCount = 1; ; pollCount += 1) {
      const result = await readResult();
      if (result !== undefined) return { call, answer: result };
      if (clock.monotonic() >= deadline) {
        const text = `The orchestrator did not respond to ${action} within ${timeoutMs} ms. Check that it is running, and try again with the call ID "${call}".`;
        throw new TransientError('SAGA_NO_ANSWER', text);
      }
      await sleep(clock, exponentialBackoffMs(pollCount, POLL_BACKOFF));
    }
  };

  return {
    async inspect(saga, id) {
      text('saga', saga);
      text('id', id);
      const { instance } = await store.read(refOf(saga, id));
      return instance && viewOf(instance);
    },
    async list(callOptions = {}) {
      checkOptions<SagaListOptions>(callOptions, {
        saga: text,
        state: oneOf(...SAGA_STATES),
        parked: flag,
        version: integer(1),
        olderThan: duration,
        pageSize: integer(1, MAX_PAGE_SIZE),
        pageToken: text,
      });
      const { olderThan, pageSize = DEFAULT_PAGE_SIZE, pageToken, ...filters } = callOptions;
      const { items, next } = await store.list({
        consumer,
        ...filters,
        limit: pageSize,
        ...(olderThan !== undefined && {
          startedBeforeMs: clock.now() - toMilliseconds(olderThan, 'olderThan'),
        }),
        ...(pageToken !== undefined && { after: pageToken }),
      });
      return { sagas: items.map(viewOf), ...(next !== undefined && { nextPageToken: next }) };
    },
    async cancel(saga, id, callOptions = {}) {
      checkCallArguments(saga, id, callOptions);
      return sendOperatorCall(saga, id, 'cancel', '', callOptions);
    },
    async retry(saga, id, callOptions = {}) {
      checkCallArguments(saga, id, callOptions);
      return sendOperatorCall(saga, id, 'retry', '', callOptions);
    },
    async settle(saga, id, step, callOptions) {
      text('saga', saga);
      text('id', id);
      text('step', step);
      checkOptions<SettleOptions>(callOptions, {
        call: text,
        outcome: required(oneOf('done', 'refused', 'undone')),
        reason: required(text),
        reply: () => undefined,
      });
      const { outcome, reason, reply } = callOptions;
      const replyField = reply === undefined ? {} : { reply: sagaJsonOf('reply', reply) };
      const body = sagaJsonOf('settle', { step, outcome, reason, ...replyField });
      checkSettleSize(body);
      return sendOperatorCall(saga, id, 'settle', body, callOptions);
    },
  };
}

function checkCallArguments(saga: string, id: string, callOptions: CallOptions): void {
  text('saga', saga);
  text('id', id);
  checkOptions<CallOptions>(callOptions, { call: text });
}
