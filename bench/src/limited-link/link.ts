/**
 * A gRPC proxy that passes a fixed number of Firestore calls a second, in order of arrival. Like a busy Firestore, it
 * performs a call even if the client has given up, so it buffers each request and ignores its deadline.
 */
import { once } from 'node:events';
import {
  type ClientHttp2Session,
  connect,
  createServer,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { status } from '@grpc/grpc-js';
import { billed } from '../order-cost/billed-operations.ts';
import { LATENCY_MS } from '../overload/limited-store.ts';

export type Link = Disposable &
  Readonly<{
    address: string;
    /**
     * The calls that Firestore has performed, those among them that lost to another write, their billed documents and
     * the bytes of their requests and responses.
     */
    counts: Readonly<
      Record<'calls' | 'conflicts' | 'reads' | 'writes' | 'deletes' | 'sentBytes' | 'receivedBytes', number>
    >;
    /** Returns the time that a new call would wait. */
    queueMs(): number;
  }>;

type Response = Readonly<{ body: Buffer; trailers: IncomingHttpHeaders }>;

const CONFLICTS: ReadonlySet<number> = new Set([
  status.FAILED_PRECONDITION,
  status.ALREADY_EXISTS,
  status.ABORTED,
]);

/** `address` is the local server's host and port. */
export async function startLink(address: string, callsPerSecond: number): Promise<Link> {
  const target = connect(`http://${address}`);
  const counts = { calls: 0, conflicts: 0, reads: 0, writes: 0, deletes: 0, sentBytes: 0, receivedBytes: 0 };
  let idleAtMs = 0;
  const queueMs = (): number => Math.max(0, idleAtMs - performance.now());

  function countWork(path: string, request: Buffer, response: Buffer): void {
    const bill = billed(path);
    bill.sent(request);
    bill.answered(response);
    const { reads, writes, deletes } = bill.operations();
    counts.reads += reads;
    counts.writes += writes;
    counts.deletes += deletes;
    counts.sentBytes += request.length;
    counts.receivedBytes += response.length;
  }

  async function serve(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): Promise<void> {
    const chunks: Buffer[] = [];
    await once(
      stream.on('data', (chunk: Buffer) => chunks.push(chunk)),
      'end',
    );
    const waitMs = queueMs();
    idleAtMs = performance.now() + waitMs + 1_000 / callsPerSecond;
    await sleep(waitMs + LATENCY_MS, undefined, { ref: false });
    const { 'grpc-timeout': _, ...withoutDeadline } = headers;
    const request = Buffer.concat(chunks);
    const { body, trailers } = await call(target, withoutDeadline, request);
    counts.calls += 1;
    if (CONFLICTS.has(Number(trailers['grpc-status']))) counts.conflicts += 1;
    countWork(headers[':path'] ?? '', request, body);
    if (stream.closed) return;
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.once('wantTrailers', () => stream.sendTrailers(trailers)).end(body);
  }

  const server = createServer().on('stream', (stream, headers) => {
    stream.on('error', () => {});
    serve(stream, headers).catch(() => stream.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    counts,
    queueMs,
    [Symbol.dispose]() {
      server.close();
      target.destroy();
    },
  };
}

async function call(
  target: ClientHttp2Session,
  headers: IncomingHttpHeaders,
  request: Buffer,
): Promise<Response> {
  const stream = target.request(headers).end(request);
  let last: IncomingHttpHeaders = {};
  // A response that consists only of headers carries its status in them.
  stream.once('response', (fields) => (last = fields)).once('trailers', (fields) => (last = fields));
  const body = await buffer(stream);
  const trailers = Object.entries(last).filter(([name]) => name.startsWith('grpc-'));
  return { body, trailers: Object.fromEntries(trailers) };
}
