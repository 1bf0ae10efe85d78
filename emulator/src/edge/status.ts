/** The errors that the methods of all three services answer with, over gRPC and over REST. */
import { status } from '@grpc/grpc-js';

/** A character takes up to nine bytes in a header, and HTTP/2 peers refuse headers of more than 64 KiB. */
const MAX_CHARACTERS = 4_000;
/** A text of this size stays whole, so that it can name a document, whose name may have 6 KiB. */
const WHOLE_BYTES = 8_000;

/**
 * Makes a text that quotes a request safe to send with a status. @grpc/grpc-js throws on half of a surrogate pair, which a
 * shortened quotation may hold, and that ends the process.
 */
export const fitForHeader = (text: string): string =>
  (text.length > MAX_CHARACTERS && Buffer.byteLength(text) > WHOLE_BYTES
    ? `${text.slice(0, MAX_CHARACTERS)}…`
    : text
  ).toWellFormed();

/** An error that a method answers: `code` is a gRPC status, as in `status.NOT_FOUND`. */
export class StatusError extends Error {
  readonly code: number;
  constructor(code: number, message: string) {
    super(fitForHeader(message));
    this.name = 'StatusError';
    this.code = code;
  }
  /** What @grpc/grpc-js sends. */
  get details(): string {
    return this.message;
  }
}

export const notFound = (message: string): StatusError => new StatusError(status.NOT_FOUND, message);
export const invalidArgument = (message: string): StatusError =>
  new StatusError(status.INVALID_ARGUMENT, message);
export const unimplemented = (message: string): StatusError => new StatusError(status.UNIMPLEMENTED, message);

/** What a method threw, as its answer. Any other error is a bug of the server: it is logged, and answered INTERNAL. */
export function toStatus(error: unknown, method: string, log: (line: string) => void): StatusError {
  if (error instanceof StatusError) return error;
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  log(`${method} failed: ${text}`);
  return new StatusError(status.INTERNAL, error instanceof Error ? error.message : text);
}
