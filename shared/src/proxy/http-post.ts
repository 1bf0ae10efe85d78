/** Calls the endpoint with `node:http`, because `fetch` gives up after 300 seconds. It never follows a redirect. */
import { type ClientRequest, request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import { timeoutError, withTimeLimit } from '../async/time-limit.ts';
import type { Clock } from '../core/clock.ts';
import { isAcknowledged, type Reply, statusOf } from './reply.ts';
import type { PushRequest } from './request.ts';
import type { ProxySettings } from './settings.ts';

/** It takes no signal, because hanging up stops no endpoint. */
export type Post = (request: PushRequest) => Promise<Reply>;

/** Returns the `authorization` header for the endpoint. */
export type Authorize = () => Promise<string>;

const TOKEN_TIMEOUT_MS = 4_000;
const CONNECT_TIMEOUT_MS = 10_000;
const BODY_TIMEOUT_MS = 5_000;
const MAX_BODY_BYTES = 65_536;
const NO_TOKEN: Reply = { kind: 'unreachable', reason: 'the metadata server returned no ID token' };

export function httpPost(
  settings: ProxySettings,
  clock: Clock,
  authorizerFor: (audience: string) => Authorize,
): Post {
  const url = new URL(settings.url);
  let authorizers = settings.audiences.map((audience) => authorizerFor(audience));

  /** Resolves with undefined after an error, whose text can quote the audience. */
  const readToken = (authorize: Authorize): Promise<string | undefined> =>
    withTimeLimit(clock, TOKEN_TIMEOUT_MS, authorize, () => timeoutError('Google', TOKEN_TIMEOUT_MS)).catch(
      () => undefined,
    );
  function send({ headers, body }: PushRequest, authorization: string, timeoutMs: number): Promise<Reply> {
    const options = { method: 'POST', headers: { ...headers, ...(authorization && { authorization }) } };
    const request = (settings.isLocal ? requestHttp : requestHttps)(url, options);
    void writeBody(request, body);
    return awaitReply(request, { ...settings, timeoutMs }, clock);
  }

  return async (request) => {
    const [preferred, other] = authorizers;
    const token = preferred ? await readToken(preferred) : '';
    if (token === undefined) return NO_TOKEN;
    const deadline = clock.monotonic() + settings.timeoutMs;
    const reply = await send(request, token, settings.timeoutMs);
    if (!preferred || !other || statusOf(reply) !== 401) return reply;

    const otherToken = await readToken(other);
    const remainingMs = deadline - clock.monotonic();
    if (otherToken === undefined || remainingMs <= 0) return reply;
    const otherReply = await send(request, otherToken, remainingMs);
    if (isAcknowledged(otherReply)) authorizers = [other, preferred];
    return otherReply;
  };
}

async function writeBody(request: ClientRequest, body: Iterable<string>): Promise<void> {
  for (const chunk of body) {
    // Node emits no `drain` after the response, and an endpoint can respond before it reads.
    const { promise: flushed, resolve } = Promise.withResolvers<unknown>();
    if (!request.write(chunk, resolve)) await flushed;
    if (request.destroyed) return;
  }
  request.end();
}

/** The first result counts, so a body that breaks off or never ends does not change its status. */
function awaitReply(
  request: ClientRequest,
  { timeoutMs, isLocal }: ProxySettings,
  clock: Clock,
): Promise<Reply> {
  const deadline = clock.monotonic() + timeoutMs;
  const chunks: Buffer[] = [];
  let reply: Reply | undefined;
  let cancelTimer: (() => void) | undefined;
  function hangUpAfter(milliseconds: number, result: Reply): void {
    cancelTimer?.();
    cancelTimer = clock.after(milliseconds, () => {
      reply ??= result;
      request.destroy();
    });
  }

  hangUpAfter(Math.min(timeoutMs, CONNECT_TIMEOUT_MS), { kind: 'unreachable', reason: 'ETIMEDOUT' });
  request.once('socket', (socket) => {
    const awaitStatus = (): void =>
      hangUpAfter(Math.max(deadline - clock.monotonic(), 0), { kind: 'timeout' });
    if (request.reusedSocket) awaitStatus();
    else socket.once(isLocal ? 'connect' : 'secureConnect', awaitStatus);
  });
  request.once('response', (response) => {
    reply ??= {
      kind: 'response',
      status: response.statusCode ?? 0,
      retryAfter: response.headers['retry-after'],
    };
    hangUpAfter(BODY_TIMEOUT_MS, reply);
    let bytes = 0;
    response.on('data', (chunk: Buffer) => {
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes > MAX_BODY_BYTES) request.destroy();
    });
  });
  request.on('error', ({ code = 'an unknown error' }: NodeJS.ErrnoException) => {
    reply ??= { kind: 'unreachable', reason: code };
  });
  return new Promise((resolve) => {
    request.once('close', () => {
      cancelTimer?.();
      reply ??= { kind: 'unreachable', reason: 'the connection closed' };
      resolve(reply.kind === 'response' ? { ...reply, text: Buffer.concat(chunks).toString() } : reply);
    });
  });
}
