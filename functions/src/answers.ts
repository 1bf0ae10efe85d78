/** What every function answers alike: a body within the limits on memory, a sweep, and a request while it stops. */
import type { IncomingMessage } from 'node:http';
import type { Log } from 'pubsub-guarantees/internal';
import { describeError } from 'pubsub-guarantees/internal/error-text';
import type { BytesInFlight, HttpRequest, HttpResponse } from 'pubsub-guarantees/receive';
import { bodyOf, MAX_BODY_BYTES } from './requests.ts';
import type { Stopping } from './stopping.ts';

export type Endpoint = (request: HttpRequest) => Promise<HttpResponse>;

/** What a function gets from the process that serves it. */
export type Instance = Readonly<{
  /** Takes a line of the log. */
  write: (line: string) => void;
  stopping: (log: Log) => Stopping;
}>;

/** Pub/Sub delivers it again, to an instance that stays. */
export const STOPPING: HttpResponse = {
  status: 503,
  body: JSON.stringify({ error: 'this instance is stopping' }),
};
/** Pub/Sub slows down, and delivers it again. */
const FULL: HttpResponse = { status: 429, body: JSON.stringify({ error: 'too many bytes are in flight' }) };

export async function answerBody(
  { room, log }: Readonly<{ room: BytesInFlight; log: Log }>,
  endpoint: Endpoint,
  request: IncomingMessage,
): Promise<HttpResponse> {
  let rawBody: Awaited<ReturnType<typeof bodyOf>>;
  try {
    rawBody = await bodyOf(request, room.take);
  } catch (error) {
    log.warn('a request ended early', { error: describeError(error) });
    return { status: 400, body: JSON.stringify({ error: 'the request ended before its body' }) };
  }
  if (rawBody === 'no room') return FULL;
  if (rawBody === undefined) {
    log.error('a body is larger than any delivery', { acceptedBytes: MAX_BODY_BYTES });
    return { status: 413, body: JSON.stringify({ error: `accepted: at most ${MAX_BODY_BYTES} bytes` }) };
  }
  return endpoint({ method: request.method ?? '', headers: request.headers, rawBody });
}

/** What a sweep did not get to stays due: the next one finds it. */
export async function answerSweep(sweep: () => Promise<object>, log: Log): Promise<HttpResponse> {
  try {
    return { status: 200, body: JSON.stringify(await sweep()) };
  } catch (error) {
    const message = describeError(error);
    log.error('the sweep failed', { error: message });
    return { status: 503, body: JSON.stringify({ error: message }) };
  }
}
