/** The status errors that all three services return, over gRPC and REST. */
import { status } from '@grpc/grpc-js';

/**
 * The length to which a long status message is truncated. The message is sent in a header, where a character takes up
 * to nine bytes, and HTTP/2 peers reject headers over 64 KiB.
 */
const MAX_CHARACTERS = 4_000;
/** A message up to this size is not truncated, so that it can include a document name of up to 6 KiB. */
const MAX_UNTRUNCATED_BYTES = 8_000;

/**
 * Truncates a long status message and replaces unpaired surrogates. A message that quotes truncated request data may
 * contain half of a surrogate pair, which would make @grpc/grpc-js throw and crash the process.
 */
export const toSafeStatusMessage = (text: string): string =>
  (text.length > MAX_CHARACTERS && Buffer.byteLength(text) > MAX_UNTRUNCATED_BYTES
    ? `${text.slice(0, MAX_CHARACTERS)}…`
    : text
  ).toWellFormed();

/** An error that a method returns to the client. `code` is a gRPC status, such as `status.NOT_FOUND`. */
export class StatusError extends Error {
  readonly code: number;
  constructor(code: number, message: string) {
    super(toSafeStatusMessage(message));
    this.name = 'StatusError';
    this.code = code;
  }
  /** The property that @grpc/grpc-js sends as the status message. */
  get details(): string {
    return this.message;
  }
}

export const notFound = (message: string): StatusError => new StatusError(status.NOT_FOUND, message);
export const invalidArgument = (message: string): StatusError =>
  new StatusError(status.INVALID_ARGUMENT, message);
export const unimplemented = (message: string): StatusError => new StatusError(status.UNIMPLEMENTED, message);

/**
 * Converts a thrown error to a status. Anything other than a StatusError is a server bug, which is logged and returned
 * as INTERNAL.
 */
export function toStatus(error: unknown, method: string, log: (line: string) => void): StatusError {
  if (error instanceof StatusError) return error;
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  log(`${method} failed: ${text}`);
  return new StatusError(status.INTERNAL, error instanceof Error ? error.message : text);
}
