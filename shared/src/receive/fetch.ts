/** `pubsub-guarantees/receive/fetch`: a push endpoint for Hono, Next.js and other frameworks that use the Fetch API. */
import { type Clock, systemClock } from '../core/clock.ts';
import { optionError, textOf } from '../core/errors.ts';
import type { Handler } from '../core/handler.ts';
import { consoleLog } from '../core/log.ts';
import { checkOptions, required, text, integer } from '../core/options.ts';
import { propertyOf } from '../core/format-value.ts';
import { googleKeys, tokenVerifier } from './google-token.ts';
import {
  ENDPOINT_SHAPE,
  httpEndpoint,
  type HttpEndpointOptions,
  type HttpResponse,
} from './http-endpoint.ts';

/** The token that an authenticated push subscription sends. */
export type PushTokenOptions = Readonly<{
  /** The subscription's token audience. If the subscription sets none, this is its push endpoint URL. */
  audience: string;
  /** The email address of the subscription's push service account. */
  serviceAccount: string;
  /** For tests: a URL that returns PEM keys by key ID (default: Google's). */
  keysUrl?: string;
}>;

/** The options of `fetchHandler`. */
export type FetchHandlerOptions = HttpEndpointOptions &
  Readonly<{
    /** Requires Google's push token. Without it, your platform must authenticate callers. */
    token?: PushTokenOptions;
    /** The body limit in bytes (default 16 MiB, which fits the largest message, and at least 1). */
    maxBodyBytes?: number;
  }>;

const DEFAULT_MAX_BODY_BYTES = 16 * 1_048_576;
const BODY_TIMEOUT_MS = 60_000;

type Rejection = Readonly<{ status: number; reason: string }>;

/**
 * Returns a `Request` → `Response` function with the statuses of `httpEndpoint`. It checks the token before it reads
 * the body: 401 for a missing or invalid token, 403 for another account, and 503 if Google's keys are unavailable. A
 * body over the limit gets 413, and one that takes over 60 seconds gets 408. Throws ConfigError for an invalid option.
 *
 * @example
 * const POST = fetchHandler(handler, {
 *   consumer: 'billing',
 *   handlerTimeout: '60s',
 *   token: { audience: 'https://shop.example/push', serviceAccount: 'pusher@shop.iam.gserviceaccount.com' },
 * });
 */
export function fetchHandler(
  handler: Handler,
  options: FetchHandlerOptions,
): (request: Request) => Promise<Response> {
  checkOptions<FetchHandlerOptions>(options, {
    ...ENDPOINT_SHAPE,
    token: (path, value) =>
      checkOptions<PushTokenOptions>(
        value,
        { audience: required(text), serviceAccount: required(text), keysUrl: text },
        path,
      ),
    maxBodyBytes: integer(1),
  });
  const { token, maxBodyBytes = DEFAULT_MAX_BODY_BYTES, ...endpointOptions } = options;
  const { clock = systemClock(), log = consoleLog() } = endpointOptions;
  const endpoint = httpEndpoint(handler, { ...endpointOptions, clock, log });
  const verifyToken =
    token &&
    tokenVerifier(
      { audiences: [token.audience], serviceAccounts: [token.serviceAccount] },
      googleKeys(token.keysUrl),
      clock,
    );

  const reject = ({ status, reason }: Rejection): Response => {
    log.warn('Rejected a request.', { status, error: reason });
    return toResponse({ status, body: JSON.stringify({ error: reason }) });
  };

  return async (request) => {
    if (typeof propertyOf(propertyOf(request, 'headers'), 'get') !== 'function') {
      throw optionError('request', request, 'a Request of the Fetch API, such as c.req.raw in Hono');
    }
    const verification = await verifyToken?.(request.headers.get('authorization') ?? '');
    if (verification?.allowed === false) return reject(verification);
    const rawBody = await readBody(request, maxBodyBytes, clock);
    if (!(rawBody instanceof Uint8Array)) return reject(rawBody);
    return toResponse(
      await endpoint({ method: request.method, headers: Object.fromEntries(request.headers), rawBody }),
    );
  };
}

async function readBody(request: Request, maxBytes: number, clock: Clock): Promise<Uint8Array | Rejection> {
  const tooLargeRejection = { status: 413, reason: `The body exceeds maxBodyBytes (${maxBytes}).` };
  if (Number(request.headers.get('content-length')) > maxBytes) return tooLargeRejection;
  if (request.bodyUsed)
    return { status: 500, reason: 'The body was already read. Remove the middleware that reads it.' };
  const timeoutController = new AbortController();
  const cancelTimer = clock.after(BODY_TIMEOUT_MS, () =>
    timeoutController.abort({
      status: 408,
      reason: `The body did not arrive within ${BODY_TIMEOUT_MS / 1_000} seconds.`,
    }),
  );
  const chunks: Uint8Array[] = [];
  let bodyBytes = 0;
  const sink = new WritableStream<Uint8Array>({
    write(chunk) {
      bodyBytes += chunk.length;
      if (bodyBytes > maxBytes) throw new RangeError(tooLargeRejection.reason);
      chunks.push(chunk);
    },
  });
  try {
    // Cancelling the body would close the connection before the status is sent.
    await request.body?.pipeTo(sink, { signal: timeoutController.signal, preventCancel: true });
    return Buffer.concat(chunks);
  } catch (error) {
    if (bodyBytes > maxBytes) return tooLargeRejection;
    if (timeoutController.signal.aborted) return timeoutController.signal.reason as Rejection;
    return { status: 400, reason: `Could not read the body: ${textOf(error)}` };
  } finally {
    cancelTimer();
  }
}

/** A Response with status 204 must not have a body, not even an empty one. */
const toResponse = ({ status, body }: HttpResponse): Response =>
  body === ''
    ? new Response(null, { status })
    : new Response(body, { status, headers: { 'content-type': 'application/json' } });
