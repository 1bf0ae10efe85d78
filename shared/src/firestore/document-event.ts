/**
 * Reads the document name from a Firestore event that Eventarc delivers. The event has `ce-` headers and a protobuf
 * body. The document's fields are skipped, because they may be outdated by the time the event arrives.
 *
 * The body is `DocumentEventData { Document value = 1; … }` with `Document { string name = 1; … }`. See
 * https://cloud.google.com/eventarc/docs/event-format and
 * https://github.com/googleapis/google-cloudevents/blob/main/proto/google/events/cloud/firestore/v1/data.proto
 */
import { PermanentError } from '../core/errors.ts';

/** The HTTP request in which Eventarc reports a change of a Firestore document. */
export type DocumentEvent = Readonly<{
  /** The request headers. Names are case-insensitive. */
  headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  /** The request body as raw bytes. */
  rawBody: Uint8Array;
}>;

export type EventDocument = Readonly<{
  project: string;
  database: string;
  /** Its path below `/documents`. */
  collection: string;
  id: string;
}>;

/** Both have the same body. */
const CREATED_EVENT_TYPE = 'google.cloud.firestore.document.v1.created';
const CREATED_EVENT_TYPES: readonly string[] = [CREATED_EVENT_TYPE, `${CREATED_EVENT_TYPE}.withAuthContext`];
/** The only content type that Eventarc uses for Firestore events. */
const PROTOBUF_CONTENT_TYPE = 'application/protobuf';

const VALUE_FIELD = 1;
const NAME_FIELD = 1;

/** Returns the created document. Throws PermanentError `EVENT_REFUSED` for any other event or a malformed body. */
export function readCreatedDocument({ headers, rawBody }: DocumentEvent): EventDocument {
  const eventType = headerOf(headers, 'ce-type');
  if (eventType === undefined || !CREATED_EVENT_TYPES.includes(eventType)) {
    throw invalidEventError(
      `Header ce-type is ${formatForError(eventType)}. Expected: ${CREATED_EVENT_TYPE}.`,
    );
  }
  const contentType = headerOf(headers, 'content-type');
  if (contentType?.split(';', 1)[0]?.trim().toLowerCase() !== PROTOBUF_CONTENT_TYPE) {
    throw invalidEventError(
      `Header content-type is ${formatForError(contentType)}. Expected: ${PROTOBUF_CONTENT_TYPE}.`,
    );
  }
  const value = fieldOf(rawBody, VALUE_FIELD);
  if (value === undefined) throw invalidEventError('The event body has no document (field 1, value).');
  const name = fieldOf(value, NAME_FIELD);
  return parseDocumentName(name === undefined ? '' : textOf(name));
}

function parseDocumentName(name: string): EventDocument {
  const [, project, database, path] = DOCUMENT_NAME_PATTERN.exec(name) ?? [];
  const segments = path?.split('/') ?? [];
  const isDocument = segments.length >= 2 && segments.length % 2 === 0 && !segments.includes('');
  if (project === undefined || database === undefined || !isDocument) {
    const expectedFormat = 'projects/PROJECT/databases/DATABASE/documents/COLLECTION/ID';
    throw invalidEventError(`The document name is ${formatForError(name)}. Expected: ${expectedFormat}.`);
  }
  return { project, database, collection: segments.slice(0, -1).join('/'), id: segments.at(-1) ?? '' };
}

const DOCUMENT_NAME_PATTERN = /^projects\/([^/]+)\/databases\/([^/]+)\/documents\/(.+)$/s;

function headerOf(headers: DocumentEvent['headers'], name: string): string | undefined {
  const value = Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1];
  return typeof value === 'string' ? value : value?.join(', ');
}

/** How a field is written: https://protobuf.dev/programming-guides/encoding/#structure. */
const VARINT = 0;
const FIXED_64 = 1;
const LENGTH_DELIMITED = 2;
const FIXED_32 = 5;

/** Returns the bytes of a protobuf field. If the field occurs several times, the last one counts. */
function fieldOf(message: Uint8Array, fieldNumber: number): Uint8Array | undefined {
  let fieldBytes: Uint8Array | undefined;
  for (let offset = 0; offset < message.length; ) {
    const tag = varintAt(message, offset);
    const [tagFieldNumber, wireType] = [Math.floor(tag.value / 8), tag.value % 8];
    const lengthVarint = wireType === LENGTH_DELIMITED ? varintAt(message, tag.end) : undefined;
    const startOffset = lengthVarint?.end ?? tag.end;
    const endOffset = startOffset + (lengthVarint?.value ?? lengthOf(message, wireType, startOffset));
    if (tagFieldNumber === 0 || endOffset > message.length) throw notProtobufError();
    if (tagFieldNumber === fieldNumber && wireType === LENGTH_DELIMITED)
      fieldBytes = message.subarray(startOffset, endOffset);
    offset = endOffset;
  }
  return fieldBytes;
}

function lengthOf(message: Uint8Array, wireType: number, startOffset: number): number {
  switch (wireType) {
    case VARINT:
      return varintAt(message, startOffset).end - startOffset;
    case FIXED_64:
      return 8;
    case FIXED_32:
      return 4;
    default:
      // This message has no groups, and other wire types do not exist.
      throw notProtobufError();
  }
}

/** Seven bits in a byte, the lowest first; ten bytes hold 64 bits. */
const MAX_VARINT_BYTES = 10;

function varintAt(message: Uint8Array, startOffset: number): Readonly<{ value: number; end: number }> {
  let value = 0;
  for (let index = 0; index < MAX_VARINT_BYTES; index += 1) {
    const byte = message[startOffset + index];
    if (byte === undefined) break;
    // Exact up to 2^53, which exceeds any real length.
    value += (byte % 128) * 128 ** index;
    if (byte < 128) return { value, end: startOffset + index + 1 };
  }
  throw notProtobufError();
}

function textOf(bytes: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch (error) {
    throw invalidEventError('The document name is not UTF-8.', error);
  }
}

const notProtobufError = (): PermanentError =>
  invalidEventError('The event body is not a DocumentEventData protobuf.');

export const invalidEventError = (text: string, cause?: unknown): PermanentError =>
  new PermanentError('EVENT_REFUSED', text, { cause });

/** Shortens a value for an error message. */
export function formatForError(value: string | undefined): string {
  const text = value === undefined ? 'missing' : JSON.stringify(value);
  return text.length > 120 ? `${text.slice(0, 120)}…` : text;
}
