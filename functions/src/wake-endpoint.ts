/**
 * `POST /wake`: runs the ordering sweep for the one stream that a wake-up task names.
 *
 * After five failed calls, the endpoint returns 200 so that the queue stops retrying. The sweep still recovers the
 * stream.
 */
import { identifierHash, type Log, PermanentError } from 'pubsub-guarantees/internal';
import { describeError } from 'pubsub-guarantees/internal/error-text';
import { readWake, type WakeStream, type Woken } from 'pubsub-guarantees/order';
import type { HttpRequest, HttpResponse } from 'pubsub-guarantees/receive';
import { taskHeaders } from 'pubsub-guarantees/tasks';

/** Fits the longest source and key in JSON, where an escaped byte takes up to six. */
const MAX_BYTES = 16_384;
/** After this many failed calls of one task, the stream is left to the sweep. */
const MAX_CALLS = 5;

/**
 * Returns 200, 400 for an invalid body, 404 for an unknown stream, or 409 if the wake-up failed. A 503 would make Cloud
 * Tasks slow the wake-ups of all streams.
 */
export async function answerWake(
  request: Pick<HttpRequest, 'headers' | 'rawBody'>,
  consumer: string,
  wake: (stream: WakeStream) => Promise<Woken>,
  log: Log,
): Promise<HttpResponse> {
  const refused = (status: number, error: string): HttpResponse => {
    const { retryCount = 0 } = taskHeaders(request.headers);
    const isOver = retryCount + 1 >= MAX_CALLS;
    log.error('A wake-up failed.', { event: 'wake_refused', status, error, retryCount, isOver });
    return { status: isOver ? 200 : status, body: JSON.stringify({ error }) };
  };
  try {
    if (request.rawBody.length > MAX_BYTES) {
      return refused(400, `A wake-up body must be at most ${MAX_BYTES} bytes.`);
    }
    const call = readWake(request.rawBody);
    if (call.consumer !== consumer) {
      return refused(
        400,
        `The wake-up is for the consumer ${JSON.stringify(call.consumer)}, but this is "${consumer}".`,
      );
    }
    const woken = await wake(call);
    if (woken.kind === 'unknown') {
      return refused(
        404,
        `Consumer ${consumer} has received no message with sequenceKey ${identifierHash(call.key)}.`,
      );
    }
    return { status: 200, body: JSON.stringify(woken) };
  } catch (error) {
    const text = describeError(error);
    return refused(error instanceof PermanentError ? 400 : 409, text);
  }
}
