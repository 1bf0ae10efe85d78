/**
 * Errors in the REST form of Google's APIs: https://cloud.google.com/apis/design/errors#http_mapping
 */
import { type ServiceError, status } from '@grpc/grpc-js';
import { errorDetailsOf } from './error-details.ts';

export type RestResponse = Readonly<{ status: number; body: unknown }>;

/** The HTTP statuses of https://github.com/googleapis/googleapis/blob/master/google/rpc/code.proto */
const HTTP_STATUS: Readonly<Record<number, number>> = {
  [status.CANCELLED]: 499,
  [status.INVALID_ARGUMENT]: 400,
  [status.FAILED_PRECONDITION]: 400,
  [status.OUT_OF_RANGE]: 400,
  [status.UNAUTHENTICATED]: 401,
  [status.PERMISSION_DENIED]: 403,
  [status.NOT_FOUND]: 404,
  [status.ALREADY_EXISTS]: 409,
  [status.ABORTED]: 409,
  [status.RESOURCE_EXHAUSTED]: 429,
  [status.INTERNAL]: 500,
  [status.UNIMPLEMENTED]: 501,
  [status.UNAVAILABLE]: 503,
  [status.DEADLINE_EXCEEDED]: 504,
};

export const httpStatusOf = (code: number): number => HTTP_STATUS[code] ?? 500;

/** An injected outage can have an HTTP status as its code (faults/outage-error.ts). */
const grpcCodeOf = (code: number): number =>
  Number(Object.keys(HTTP_STATUS).find((key) => HTTP_STATUS[Number(key)] === code) ?? code);

/** Converts a thrown error to a REST response. An error without a status code becomes INTERNAL. */
export function restError(error: unknown): RestResponse {
  const { code: rawCode, details = String(error), metadata } = error as Partial<ServiceError>;
  const code = grpcCodeOf(rawCode ?? status.INTERNAL);
  const errorDetails = errorDetailsOf(metadata);
  const httpStatus = httpStatusOf(code);
  return {
    status: httpStatus,
    body: {
      error: {
        code: httpStatus,
        message: details,
        status: status[code] ?? 'UNKNOWN',
        ...(errorDetails.length > 0 && { details: errorDetails }),
      },
    },
  };
}
