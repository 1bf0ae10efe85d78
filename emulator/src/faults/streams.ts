/** Injects faults into @grpc/grpc-js streams. The handler sees a normal call, but its responses are intercepted. */
import { Metadata, type ServerDuplexStream, type ServerWritableStream } from '@grpc/grpc-js';

type Stream = ServerWritableStream<unknown, unknown> | ServerDuplexStream<unknown, unknown>;
type WriteCallback = (error?: Error | null) => void;

/** Ends the call with the error. */
export function failStream(call: Stream, error: Error): void {
  // Headers are sent first, because otherwise the client treats the error as a broken connection.
  call.sendMetadata(new Metadata());
  call.emit('error', error);
}

/** Discards all of the handler's responses, and ends the call with `error` when the handler ends it. */
export function discardResponses(call: Stream, error: Error): void {
  const originalEnd = call.end.bind(call) as Stream['end'];
  call.write = () => true;
  call.end = (() => {
    call.end = originalEnd;
    failStream(call, error);
    return call;
  }) as Stream['end'];
}

/** Calls `onLimit` once after `responseLimit` responses have been written. Later responses are discarded. */
export function cutAfter(call: Stream, responseLimit: number, onLimit: () => void): void {
  const originalWrite = call.write.bind(call) as (response: unknown, onWritten: WriteCallback) => boolean;
  let sentCount = 0;
  call.write = (response: unknown) => {
    if (sentCount >= responseLimit) return true;
    sentCount += 1;
    const isLast = sentCount === responseLimit;
    // Waits one event loop turn, so that the socket can flush the last response.
    return originalWrite(response, () => {
      if (isLast) setImmediate(onLimit);
    });
  };
}

/**
 * Waits for a stream's first request and pauses the stream. `resume` starts the handler, replays that request and resumes
 * reading.
 */
export function onFirstRequest(
  call: ServerDuplexStream<unknown, unknown>,
  onRequest: (request: unknown, resume: (startHandler: () => void) => void) => void,
): void {
  const endCall = (): void => void call.end();
  call.once('end', endCall);
  call.once('data', (request: unknown) => {
    call.off('end', endCall);
    call.pause();
    onRequest(request, (startHandler) => {
      startHandler();
      call.emit('data', request);
      call.resume();
    });
  });
}
