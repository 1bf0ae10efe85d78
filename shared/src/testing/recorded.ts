/** Reads messages from a file, so that you can test a fix with the messages that failed. */
import { ATTRIBUTE, omitAttributes } from '../core/attributes.ts';
import { optionError, describedOptionError, textOf } from '../core/errors.ts';
import { InputError, jsonLines, readText } from '../input/index.ts';
import type { Message } from '../core/message.ts';
import { readEnvelope } from '../receive/envelope.ts';
import { isJsonObject } from '../receive/fields.ts';
import { START_MS } from './virtual-clock.ts';

/** The attributes that dead-lettering adds. The handler never saw them. */
const DEAD_LETTER_ATTRIBUTES = [
  ATTRIBUTE.deadLetterReason,
  ATTRIBUTE.deadLetterError,
  ATTRIBUTE.deadLetterConsumer,
  ATTRIBUTE.deadLetterSource,
];

/** Large enough for an export of large dead letters. */
const MAX_FILE_BYTES = 256 * 1_048_576;

const EXPECTED_FORMAT = 'a Pub/Sub message as JSON on each line: { "data": BASE64, "attributes": { … } }';

/**
 * Reads messages for `explore` from a JSON Lines file. Each line is a message in Pub/Sub's REST format (`data` in
 * base64, `attributes`, `orderingKey`, `messageId`, `publishTime`), or a push request body with such a `message`. The
 * toolkit's dead-letter attributes are removed.
 *
 * Throws ConfigError `INVALID_OPTION` if the file is unreadable, is empty or has an invalid line.
 *
 * @example
 * const failed = recorded(new URL('letters.jsonl', import.meta.url));
 */
export function recorded(file: string | URL): readonly Message[] {
  if (typeof file !== 'string' && !(file instanceof URL))
    throw optionError('file', file, 'a path or a file URL');
  const messages = linesOf(file).map(([value, line]) => {
    try {
      return messageOf(value, line);
    } catch (error) {
      throw describedOptionError(
        `line ${line} of ${String(file)}`,
        `not a message (${textOf(error)})`,
        EXPECTED_FORMAT,
      );
    }
  });
  if (messages.length === 0) throw describedOptionError(String(file), 'empty', EXPECTED_FORMAT);
  return messages;
}

function linesOf(file: string | URL): readonly (readonly [value: unknown, line: number])[] {
  try {
    return [...jsonLines(readText(file, { maxBytes: MAX_FILE_BYTES }), String(file))];
  } catch (error) {
    if (!(error instanceof InputError)) throw error;
    if (error.line === undefined)
      throw describedOptionError('file', `not readable (${error.message})`, EXPECTED_FORMAT);
    throw describedOptionError(
      `line ${error.line} of ${String(file)}`,
      `not readable: ${error.problem}`,
      EXPECTED_FORMAT,
    );
  }
}

function messageOf(value: unknown, line: number): Message {
  const fields = isJsonObject(value) ? (value['message'] ?? value) : value;
  if (!isJsonObject(fields) || (fields['data'] ?? fields['attributes']) === undefined)
    throw new Error('it has neither data nor attributes');
  const message = readEnvelope({ message: { messageId: `line-${line}`, ...fields } }, '', {
    nowMs: START_MS,
  });
  return { ...message, attributes: omitAttributes(message.attributes, DEAD_LETTER_ATTRIBUTES) };
}
