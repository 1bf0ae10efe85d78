/** Reads the body of a request to one of Node's HTTP servers, within a size limit. */
// oxlint-disable-next-line no-restricted-imports -- only a type
import type { IncomingMessage } from 'node:http';
import { finished } from 'node:stream/promises';

/**
 * Stops reading as soon as the body is too large or `reserveBytes` returns false. `reserveBytes` gets the declared
 * length, or else each chunk's length. Rejects if the request ends early.
 */
export async function readRequestBody(
  request: IncomingMessage,
  maxBytes: number,
  reserveBytes: (bytes: number) => boolean = () => true,
): Promise<Buffer | 'too large' | 'no room'> {
  const declaredBytes = Number(request.headers['content-length'] ?? Number.NaN);
  if (declaredBytes > maxBytes) return 'too large';
  const hasLength = declaredBytes >= 0;
  if (hasLength && !reserveBytes(declaredBytes)) return 'no room';
  // Allocate the final buffer, because concatenating chunks would double the memory use.
  const body = hasLength ? Buffer.allocUnsafeSlow(declaredBytes) : undefined;
  const chunks: Buffer[] = [];
  let bytes = 0;
  // Keep the socket open after an early return, so that the response can be sent.
  for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    if (body !== undefined) chunk.copy(body, bytes);
    else if (bytes + chunk.length > maxBytes) return 'too large';
    else if (reserveBytes(chunk.length)) chunks.push(chunk);
    else return 'no room';
    bytes += chunk.length;
  }
  return body?.subarray(0, bytes) ?? Buffer.concat(chunks, bytes);
}

/** Waits for the rest of a rejected body, because a client that is still sending may miss the response. */
export const discardBody = (request: IncomingMessage): Promise<void> => finished(request.resume());
