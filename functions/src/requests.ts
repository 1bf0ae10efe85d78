/**
 * Requests as they arrive at the server of functions-framework, without its middleware, for two reasons
 * (docs/decisions/0106-cpu-of-a-delivery.md):
 *
 * - The middleware parses a body by its content type, and answers 400 to what is called JSON and is none. Under a push
 *   without wrapper the content type may be one of the publisher's attributes: that message would come again for ever.
 * - It runs each request in a `node:domain`, and the first domain turns on hooks for every promise of the process.
 *
 * A request that ends early rejects: nothing of it is handled.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type IncomingMessage, maxHeaderSize, type RequestListener, type Server } from 'node:http';
import type { Socket } from 'node:net';
import type { Log } from 'pubsub-guarantees/internal';
import type { HttpResponse } from 'pubsub-guarantees/receive';

/** Above a push of 10 MB in base64, and what Cloud Run takes (https://cloud.google.com/run/quotas#request_limits). */
export const MAX_BODY_BYTES = 32 * 1_048_576;

/**
 * An unwrapped push carries attributes as headers. Pub/Sub allows 100 attributes with keys of 256 bytes and values of
 * 1,024 bytes, which is 126 KiB. Node's default of 16 KiB would reject such a message with 431 on every delivery.
 */
export const MAX_HEADER_BYTES = 160 * 1_024;

const LISTENING = 'tracing:net.server.listen:asyncEnd';

/** The framework creates its server without options, so this raises the limit of each server that starts to listen. */
export function raiseHeaderLimit(): void {
  subscribe(LISTENING, (event) => {
    const { server } = event as Readonly<{ server: { maxHeaderSize?: number } }>;
    server.maxHeaderSize ??= Math.max(MAX_HEADER_BYTES, maxHeaderSize);
  });
}

/** Node publishes here before a server emits `request` (https://nodejs.org/api/diagnostics_channel.html#http). */
const REQUEST_START = 'http.server.request.start';

/**
 * Makes `listener` the only one of the server at `port`, from that server's first request on. Other servers of the
 * process, such as an exporter of metrics, keep theirs.
 */
export function takeRequests(port: number, listener: RequestListener): void {
  const take = (event: unknown): void => {
    const { server, socket } = event as Readonly<{ server: Server; socket: Socket }>;
    if (socket.localPort !== port) return;
    server.removeAllListeners('request').on('request', listener);
    // Node 22 skips the channel's next subscriber where one leaves during an event.
    queueMicrotask(() => unsubscribe(REQUEST_START, take));
  };
  subscribe(REQUEST_START, take);
}

/** Sends what `answer` gives, as JSON. A rejection is logged and answered with 500, so the sender tries again. */
export function listenerFor(
  answer: (request: IncomingMessage) => Promise<HttpResponse>,
  log: Log,
): RequestListener {
  return (request, response) => {
    const send = ({ status, body }: HttpResponse): void => {
      response.statusCode = status;
      if (status !== 204) response.setHeader('content-type', 'application/json; charset=utf-8');
      response.end(body);
    };
    answer(request).then(send, (error: unknown) => {
      log.error('a request failed', { error: error instanceof Error ? error.stack : String(error) });
      send({ status: 500, body: JSON.stringify({ error: 'the function failed' }) });
    });
  };
}

/**
 * Undefined when there is more than any delivery has; `no room` when `take` refuses the bytes, which it is asked for
 * before they are read: by the length that the request says, or as they come. `rawBody` is what the framework has read,
 * if it has.
 */
export async function bodyOf(
  request: IncomingMessage & Readonly<{ rawBody?: Buffer }>,
  take: (bytes: number) => boolean = () => true,
): Promise<Buffer | 'no room' | undefined> {
  if (request.rawBody !== undefined) return take(request.rawBody.length) ? request.rawBody : 'no room';
  const declared = Number(request.headers['content-length'] ?? Number.NaN);
  const isKnown = declared <= MAX_BODY_BYTES;
  if (isKnown && !take(declared)) return 'no room';
  // Of the size that it will have: put together from its parts it would be in memory twice.
  const known = isKnown ? Buffer.allocUnsafeSlow(declared) : undefined;
  const chunks: Buffer[] = [];
  let bytes = 0;
  // The rest of what is too large is read and thrown away, so that the answer can be sent.
  for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (known !== undefined) {
      chunk.copy(known, bytes - chunk.length);
    } else if (bytes > MAX_BODY_BYTES) {
      chunks.length = 0;
    } else {
      if (!take(chunk.length)) return 'no room';
      chunks.push(chunk);
    }
  }
  if (bytes > MAX_BODY_BYTES) return undefined;
  return known ?? Buffer.concat(chunks, bytes);
}
