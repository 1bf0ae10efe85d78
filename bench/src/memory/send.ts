/** Sends a request until the program accepts it, as Pub/Sub and Cloud Tasks do. */
import { Agent, request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { DEPLOYED_CONCURRENCY } from '../pushes.ts';

/** Pub/Sub's backoff is at least ten times as long, so a real program receives fewer requests that it must reject. */
const BACKOFF_MS = 1_000;

/** Pushes and wake-ups share the request slots of an instance. */
const agent = new Agent({ keepAlive: true, maxSockets: DEPLOYED_CONCURRENCY });

type Headers = Readonly<Record<string, string>>;

/** Gives up without an error if `signal` aborts. */
export async function sendUntilAccepted(
  url: string,
  headers: Headers,
  body: readonly Buffer[],
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted && !(await post(url, headers, body)))
    await sleep(BACKOFF_MS * (0.5 + Math.random()));
}

/** Returns whether the response has a success status. */
function post(url: string, headers: Headers, body: readonly Buffer[]): Promise<boolean> {
  const length = body.reduce((sum, part) => sum + part.length, 0);
  const allHeaders = { ...headers, 'content-type': 'application/json', 'content-length': length };
  return new Promise((resolve) => {
    const sent = request(url, { method: 'POST', agent, headers: allHeaders }, (response) =>
      resolve((response.resume().statusCode ?? 500) < 300),
    );
    sent.on('error', () => resolve(false));
    for (const part of body) sent.write(part);
    sent.end();
  });
}
