/** Runs `publish`. */
import { textOf } from '../core/errors.ts';
import { statusOf } from '../core/faults.ts';
import { LIMITS, type OutgoingMessage } from '../core/message.ts';
import { type MessageParts, outgoing } from '../publish/compose-message.ts';
import { type Line, readLines } from './input-lines.ts';
import { NOT_FOUND, openTarget, type TopicRequest } from './pubsub-target.ts';
import { CommandError, type CommandOutput } from './usage.ts';

/** The most messages that are in flight, which is also Pub/Sub's limit for one request. */
const MAX_BATCH_MESSAGES = 1_000;

type PublishRequest = TopicRequest & Readonly<{ parts: MessageParts }>;
type Publish = (message: OutgoingMessage) => Promise<string>;

export async function runPublish(request: PublishRequest): Promise<CommandOutput> {
  const { parts } = request;
  const { client, topic, label, notFound } = await openTarget(request);
  const { pubsubPublisher } = await import('../publish/pubsub.ts');
  const publisher = pubsubPublisher(client, { batchMessages: MAX_BATCH_MESSAGES });
  const publish: Publish = (message) =>
    publisher.publish(message).catch((error: Error) => {
      throw new CommandError(statusOf(error.cause) === NOT_FOUND ? notFound : error.message);
    });
  const publishedLabel =
    parts.data !== undefined || parts.cancel
      ? `message ${await publish(outgoing(topic, parts))}`
      : formatMessageCount(await publishInput(publish, topic, parts));
  return { object: {}, lines: [`Published ${publishedLabel} to ${label}.`], hasOpenClient: true };
}

const formatMessageCount = (messageCount: number): string =>
  `${messageCount} ${messageCount === 1 ? 'message' : 'messages'}`;

const lineError = (line: Line | undefined, error: unknown): CommandError =>
  new CommandError(`Line ${line?.number}: ${textOf(error)}`);

/** Returns the number of messages. It stops at the first batch with a failure, and the error says how far it got. */
async function publishInput(publish: Publish, topic: string, messageParts: MessageParts): Promise<number> {
  if (process.stdin.isTTY) process.stderr.write('Type one message per line. Press Ctrl-D to finish.\n');
  const input = rejectJsonDocument(readLines(process.stdin, LIMITS.messageBytes));
  const { dedupId, scheduleKey, sequence } = messageParts.attributes ?? {};
  const identifiesSingleMessage =
    (messageParts.dedupId ?? messageParts.scheduleKey ?? dedupId ?? scheduleKey ?? sequence) !== undefined;
  let publishedCount = 0;
  const toMessage = (line: Line, index: number): OutgoingMessage => {
    try {
      return outgoing(topic, {
        ...messageParts,
        data: line.bytes,
        sequence: messageParts.sequence && messageParts.sequence + publishedCount + index,
      });
    } catch (error) {
      throw lineError(line, error);
    }
  };
  try {
    for await (const lines of identifiesSingleMessage ? requireSingleLine(input) : input) {
      for (let offset = 0; offset < lines.length; offset += MAX_BATCH_MESSAGES) {
        const batch = lines.slice(offset, offset + MAX_BATCH_MESSAGES);
        // The whole batch is validated first, so that nothing after an invalid line is published.
        const results = await Promise.allSettled(batch.map(toMessage).map(publish));
        publishedCount += results.filter(({ status }) => status === 'fulfilled').length;
        for (const [index, result] of results.entries())
          if (result.status === 'rejected') throw lineError(batch[index], result.reason);
      }
    }
  } catch (error) {
    throw new CommandError(
      `${textOf(error)}\nStopped after publishing ${formatMessageCount(publishedCount)}.`,
    );
  }
  if (publishedCount === 0)
    throw new CommandError('Nothing to publish. Pass DATA, or pipe in one message per line.');
  return publishedCount;
}

/** Several lines under one key would replace each other or be dropped as duplicates. */
async function* requireSingleLine(input: AsyncIterable<readonly Line[]>): AsyncGenerator<readonly Line[]> {
  let allLines: readonly Line[] = [];
  for await (const lines of input) {
    allLines = [...allLines, ...lines];
    if (allLines.length > 1)
      throw new CommandError(
        'The input has several lines, but a dedupId, scheduleKey or fixed sequence names one message. Publish each separately.',
      );
  }
  yield allLines;
}

const LONE_BRACKET = /^\s*[{[]\s*$/;
const JSON_CONTINUATION = /^\s*(?:["{}[\]\d-]|true|false|null)/;

/** Every line of a formatted JSON document would be a broken message. A lone first bracket waits for the next line. */
async function* rejectJsonDocument(input: AsyncIterable<readonly Line[]>): AsyncGenerator<readonly Line[]> {
  let firstLines: readonly Line[] | undefined = [];
  for await (const lines of input) {
    if (firstLines === undefined) {
      yield lines;
      continue;
    }
    firstLines = [...firstLines, ...lines];
    const [first, second] = firstLines;
    if (first === undefined) continue;
    if (LONE_BRACKET.test(first.bytes.toString())) {
      if (second === undefined) continue;
      if (JSON_CONTINUATION.test(second.bytes.toString()))
        throw new CommandError(
          'The input is multi-line JSON, but each line would be a separate message. To send one message, pipe it through `jq -c .`. If the first line is a message, publish it separately.',
        );
    }
    yield firstLines;
    firstLines = undefined;
  }
  yield firstLines ?? [];
}
