/**
 * The outbox for publishers that have no transaction of their own.
 *
 * Each process has one transaction in flight per key, and messages that are sent meanwhile share the next one. A busy
 * key therefore needs one commit for many messages. A confirmed message is always published, and a send that fails with
 * an unknown outcome may be published too.
 */
import { randomUUID } from 'node:crypto';
import { keyedBatch } from '../async/keyed-batch.ts';
import { ATTRIBUTE } from '../core/attributes.ts';
import { systemClock } from '../core/clock.ts';
import { TransientError } from '../core/errors.ts';
import { byteLength, LIMITS, messageBytes, type OutgoingMessage } from '../core/message.ts';
import { checkSequenceKey } from '../sequence/sequencer.ts';
import { type Added, PLACEHOLDER_PROJECT, outbox, type OutboxOptions } from './outbox.ts';
import { isTooLargeForRow } from './large-messages.ts';
import type { OutboxWriter } from './outbox-store.ts';
import { outgoingOf, type Row, rowOf } from './rows.ts';
import { untraced } from '../telemetry/spans.ts';
import { callable } from '../core/options.ts';

/** Runs `work` in a transaction and commits it, like Firestore's `runTransaction`. */
export type Transact<Tx> = <Result>(work: (transaction: Tx) => Promise<Result>) => Promise<Result>;

/** Sends numbered messages through the outbox, for a publisher that has no transaction of its own. */
export type OutboxSender = Readonly<{
  /**
   * Commits the messages and returns their consecutive numbers. With the `relay` option, it also tries to publish them
   * first. If a message is invalid, it rejects with PermanentError and commits nothing. Store errors are passed on.
   */
  send(sequenceKey: string, ...messages: readonly OutgoingMessage[]): Promise<readonly number[]>;
}>;

type SendRequest = Readonly<{ messages: readonly OutgoingMessage[]; bytes: number }>;

/** Firestore takes 10 MiB in a request: https://cloud.google.com/firestore/quotas#writes_and_transactions */
const MAX_COMMIT_BYTES = 5_000_000;
const MAX_COMMIT_MESSAGES = 200;
/** A commit with an unknown outcome is retried with the same ID, so nothing is added twice. */
const MAX_ATTEMPTS = 3;

/**
 * Creates a sender that numbers and commits messages in its own transactions. `writer` is an outbox store, and the
 * options are the same as for `outbox`. Throws ConfigError `INVALID_OPTION` for an invalid argument.
 *
 * @example
 * const store = firestoreOutbox(firestore);
 * const { send } = outboxSender(store, (work) => firestore.runTransaction(work), { relay: relay(store, publisher) });
 * const [number] = await send('order-42', { topic: 'orders', data: Buffer.from('x'), attributes: {} });
 */
export function outboxSender<Tx extends object>(
  writer: OutboxWriter<Tx>,
  transact: Transact<Tx>,
  options: OutboxOptions = {},
): OutboxSender {
  const outboxWriter = outbox(writer, options);
  callable('transact', transact);
  const { newId = randomUUID, maxBytes = LIMITS.messageBytes, clock = systemClock() } = options;

  const commitMessages = async (
    sequenceKey: string,
    messages: readonly OutgoingMessage[],
  ): Promise<Added> => {
    const id = newId();
    // Prepared inside the batch, so that a large message keeps its place in the order.
    await outboxWriter.prepare(...messages);
    for (let attemptsLeft = MAX_ATTEMPTS; ; attemptsLeft -= 1) {
      try {
        return await transact(async (transaction) => {
          const slot = await outboxWriter.reserve(transaction, { sequenceKey, id });
          return slot.add(...messages);
        });
      } catch (error) {
        if (attemptsLeft <= 1 || !isUnknownOutcome(error)) throw error;
      }
    }
  };
  const sendBatched = keyedBatch<SendRequest, readonly number[]>({
    fitting: countRequestsThatFit,
    async run(key, requests) {
      const addResult = await commitMessages(
        key,
        requests.flatMap(({ messages }) => messages),
      );
      const publishFinished = addResult.afterCommit();
      let nextNumberIndex = 0;
      return requests.map(async ({ messages }) => {
        const numbers = addResult.numbers.slice(nextNumberIndex, (nextNumberIndex += messages.length));
        await publishFinished;
        return numbers;
      });
    },
  });

  return {
    async send(sequenceKey, ...messages) {
      checkSequenceKey(sequenceKey);
      const maxMessageBytes = options.payloads === undefined ? writer.maxMessageBytes : Infinity;
      const limits = { maxMessageBytes, maxBytes, project: PLACEHOLDER_PROJECT, nowMs: clock.now() };
      const longestPosition = { key: sequenceKey, epoch: newId(), number: Number.MAX_SAFE_INTEGER, after: 0 };
      const tracedMessages = messages.map((message) =>
        withTraceOf(rowOf('i'.repeat(ROW_ID_LENGTH), message, limits, longestPosition), message),
      );
      if (messages.length === 0) return [];
      const isOffloaded = (message: OutgoingMessage): boolean =>
        options.payloads !== undefined &&
        isTooLargeForRow(message, { ...limits, maxMessageBytes: writer.maxMessageBytes });
      const bytes = tracedMessages.reduce((sum, message) => {
        const inlineBytes = messageBytes(message) - (isOffloaded(message) ? message.data.length : 0);
        return sum + inlineBytes + byteLength(sequenceKey) + ROW_OVERHEAD_BYTES;
      }, 0);
      // A commit serves several callers, so it must not run in the trace of the first.
      return untraced(() => sendBatched(sequenceKey, { messages: tracedMessages, bytes }));
    },
  };
}

/** Copies the message, with the caller's trace context if its row had room for that. */
function withTraceOf(row: Row, message: OutgoingMessage): OutgoingMessage {
  const traceAttributes = Object.entries(outgoingOf(row).attributes).filter(
    ([name]) => name === ATTRIBUTE.traceparent || name === ATTRIBUTE.tracestate,
  );
  return { ...message, attributes: { ...message.attributes, ...Object.fromEntries(traceAttributes) } };
}

/** The length of a row ID. */
const ROW_ID_LENGTH = 43;
/** A generous estimate of a row's overhead. */
const ROW_OVERHEAD_BYTES = 1_000;

/** Returns how many calls fit one commit. The first call is always included, even if the store will reject its size. */
function countRequestsThatFit(requests: readonly SendRequest[]): number {
  let [bytes, messageCount] = [0, 0];
  for (const [index, request] of requests.entries()) {
    bytes += request.bytes;
    messageCount += request.messages.length;
    if (index > 0 && (bytes > MAX_COMMIT_BYTES || messageCount > MAX_COMMIT_MESSAGES)) return index;
  }
  return requests.length;
}

/** The gRPC codes for unknown, deadline exceeded, aborted, internal and unavailable. */
const UNKNOWN_OUTCOME_CODES: ReadonlySet<unknown> = new Set([2, 4, 10, 13, 14]);

const isUnknownOutcome = (error: unknown): boolean =>
  error instanceof TransientError ||
  (error instanceof Error && 'code' in error && UNKNOWN_OUTCOME_CODES.has(error.code));
