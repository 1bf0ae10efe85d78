/**
 * The google.rpc details that Google's APIs attach to errors. gRPC carries them in a trailer that the client libraries
 * read, and REST returns them as `error.details` (https://cloud.google.com/apis/design/errors#error_model).
 */
import { Metadata } from '@grpc/grpc-js';
import { toJson } from './proto-json.ts';
import { decode, encode, statusType } from './protos.ts';
import { StatusError } from './status.ts';

type ErrorDetail = Readonly<
  | { type: 'Help'; links: readonly Readonly<{ description: string; url: string }>[] }
  /** `reason` is in upper case, and `domain` is the service's name. */
  | { type: 'ErrorInfo'; reason: string; domain: string; metadata: Readonly<Record<string, string>> }
>;

const DETAILS_TRAILER = 'grpc-status-details-bin';
const TYPE_URL_PREFIX = 'type.googleapis.com/google.rpc.';

export class DetailedError extends StatusError {
  readonly metadata = new Metadata();
  constructor(code: number, message: string, { type, ...detail }: ErrorDetail) {
    super(code, message);
    this.name = 'DetailedError';
    const details = [{ type_url: TYPE_URL_PREFIX + type, value: encode(statusType(type), detail) }];
    this.metadata.set(
      DETAILS_TRAILER,
      encode(statusType('Status'), { code, message: this.message, details }),
    );
  }
}

/** Converts the error details in a call's trailers to their REST format. */
export function errorDetailsOf(trailers: Metadata | undefined): readonly object[] {
  const [bytes] = trailers?.get(DETAILS_TRAILER) ?? [];
  if (!Buffer.isBuffer(bytes)) return [];
  const { details } = decode(statusType('Status'), bytes) as {
    details: { type_url: string; value: Buffer }[];
  };
  return details
    .filter(({ type_url: url }) => url.startsWith(TYPE_URL_PREFIX))
    .map(({ type_url: url, value }) => {
      const type = statusType(url.slice(TYPE_URL_PREFIX.length));
      return { '@type': url, ...toJson(type, decode(type, value)) };
    });
}
