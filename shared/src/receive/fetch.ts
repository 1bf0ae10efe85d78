/** `pubsub-guarantees/receive/fetch`: a push endpoint for Hono, Next.js and other frameworks that use the Fetch API. */
import { systemClock } from '../core/clock.ts';
import type { Handler } from '../core/handler.ts';
import { handlerLog } from '../core/log.ts';
import { checkOptions, required, text, integer } from '../core/options.ts';
import {
  assertFetchRequest,
  DEFAULT_MAX_BODY_BYTES,
  readBody,
  type Rejection,
  toErrorResponse,
  toResponse,
} from './fetch-messages.ts';
import { googleKeys, tokenVerifier } from './google-token.ts';
import { ENDPOINT_SHAPE, httpEndpoint, type HttpEndpointOptions } from './http-endpoint.ts';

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
  const { clock = systemClock(), log = handlerLog() } = endpointOptions;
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
    return toErrorResponse({ status, reason });
  };

  return async (request) => {
    assertFetchRequest(request);
    const verification = await verifyToken?.(request.headers.get('authorization') ?? '');
    if (verification?.allowed === false) return reject(verification);
    const rawBody = await readBody(request, { maxBytes: maxBodyBytes }, clock);
    if (!(rawBody instanceof Uint8Array)) return reject(rawBody);
    const headers = Object.fromEntries(request.headers);
    // `await` would keep the raw body in memory until the delivery ends.
    return endpoint({ method: request.method, headers, rawBody }).then(toResponse);
  };
}
