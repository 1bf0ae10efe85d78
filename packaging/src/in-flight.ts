/** Lets a test know that a process has received a request, before the response arrives. */
import { once } from 'node:events';
import { request } from 'node:http';
import { setTimeout } from 'node:timers/promises';

export type Answer = Readonly<{ status: number; text: string }>;

/**
 * Resolves when the process has accepted the request (`Expect: 100-continue`) and the whole body is sent. The response
 * promise rejects if the connection closes without a response. `beforeBody` runs while the process waits for the body.
 */
export async function inFlight(
  url: string,
  body: string | Uint8Array,
  headers: Readonly<Record<string, string>> = { 'content-type': 'application/json' },
  beforeBody?: () => Promise<void>,
): Promise<Readonly<{ answer: Promise<Answer> }>> {
  const length = Buffer.byteLength(body);
  const sent = request(url, {
    method: 'POST',
    headers: { ...headers, 'content-length': length, expect: '100-continue' },
    agent: false,
  });
  const answer = new Promise<Answer>((resolve, reject) => {
    sent.once('error', reject);
    sent.once('response', (response) => {
      let text = '';
      response.setEncoding('utf8').on('data', (part: string) => (text += part));
      response.once('end', () => resolve({ status: response.statusCode ?? 0, text }));
      response.once('error', reject);
    });
  });
  // The caller awaits the response later, so prevent an unhandled rejection until then.
  answer.catch(() => undefined);
  sent.flushHeaders();
  await Promise.race([once(sent, 'continue'), answer]);
  await beforeBody?.();
  const written = new Promise<void>((resolve) => {
    sent.end(body, () => resolve());
  });
  await Promise.race([written, answer]);
  return { answer };
}

/** Longer than the handlers of the example projects, so that the app has drained when the body arrives. */
const BODY_DELAY_MS = 2_000;

/** Calls `sendSigterm` when the server has accepted a JSON request, and sends the request's body after the drain. */
export async function postDuringShutdown(
  url: string,
  body: object,
  sendSigterm: () => unknown,
): Promise<Answer> {
  const { answer } = await inFlight(url, JSON.stringify(body), undefined, async () => {
    sendSigterm();
    await setTimeout(BODY_DELAY_MS);
  });
  return await answer;
}
