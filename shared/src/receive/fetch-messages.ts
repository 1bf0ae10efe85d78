/** Reads a Fetch API request within limits, and writes a response. */
import type { Clock } from '../core/clock.ts';
import { optionError, textOf } from '../core/errors.ts';
import { propertyOf } from '../core/format-value.ts';
import type { HttpResponse } from './http-endpoint.ts';

/** Fits the largest message in base64. */
export const DEFAULT_MAX_BODY_BYTES = 16 * 1_048_576;
const BODY_TIMEOUT_MS = 60_000;

export type Rejection = Readonly<{ status: number; reason: string }>;

export const OVERLOADED: Rejection = { status: 429, reason: 'Too many bytes are in flight. Retry later.' };

type BodyLimits = Readonly<{
  maxBytes: number;
  /** Gets the declared length before the body is read, and then any bytes beyond it. Returning false rejects the request. */
  reserveBytes?: (bytes: number) => boolean;
}>;

/** Throws ConfigError for the request object of another API, such as that of Express. */
export function assertFetchRequest(request: unknown): void {
  if (typeof propertyOf(propertyOf(request, 'headers'), 'get') === 'function') return;
  throw optionError('request', request, 'a Request of the Fetch API, such as c.req.raw in Hono');
}

export async function readBody(
  request: Request,
  { maxBytes, reserveBytes = () => true }: BodyLimits,
  clock: Clock,
): Promise<Uint8Array | Rejection> {
  const tooLargeRejection = { status: 413, reason: `The body exceeds maxBodyBytes (${maxBytes}).` };
  const declaredBytes = Math.max(0, Number(request.headers.get('content-length')) || 0);
  if (declaredBytes > maxBytes) return tooLargeRejection;
  if (request.bodyUsed)
    return { status: 500, reason: 'The body was already read. Remove the middleware that reads it.' };
  if (!reserveBytes(declaredBytes)) return OVERLOADED;
  const rejectionController = new AbortController();
  const cancelTimer = clock.after(BODY_TIMEOUT_MS, () =>
    rejectionController.abort({
      status: 408,
      reason: `The body did not arrive within ${BODY_TIMEOUT_MS / 1_000} seconds.`,
    }),
  );
  const chunks: Uint8Array[] = [];
  let bodyBytes = 0;
  const sink = new WritableStream<Uint8Array>({
    write(chunk) {
      bodyBytes += chunk.length;
      const undeclaredBytes = Math.min(chunk.length, bodyBytes - declaredBytes);
      if (bodyBytes > maxBytes) rejectionController.abort(tooLargeRejection);
      else if (undeclaredBytes > 0 && !reserveBytes(undeclaredBytes)) rejectionController.abort(OVERLOADED);
      else chunks.push(chunk);
    },
  });
  const { signal } = rejectionController;
  try {
    // Cancelling the body would close the connection before the status is sent.
    await request.body?.pipeTo(sink, { signal, preventCancel: true });
    return signal.aborted ? (signal.reason as Rejection) : Buffer.concat(chunks);
  } catch (error) {
    if (signal.aborted) return signal.reason as Rejection;
    return { status: 400, reason: `Could not read the body: ${textOf(error)}` };
  } finally {
    cancelTimer();
  }
}

/** A Response with status 204 must not have a body, not even an empty one. */
export const toResponse = ({ status, body }: HttpResponse): Response =>
  body === ''
    ? new Response(null, { status })
    : new Response(body, { status, headers: { 'content-type': 'application/json' } });

export const toErrorResponse = ({ status, reason }: Rejection): Response =>
  toResponse({ status, body: JSON.stringify({ error: reason }) });
