/** Injects faults into @grpc/grpc-js streams. The handler sees a normal call, but its responses are intercepted. */
import { Metadata, type ServerDuplexStream, type ServerWritableStream } from '@grpc/grpc-js';

type Stream = ServerWritableStream<unknown, unknown> | ServerDuplexStream<unknown, unknown>;
type Written = (error?: Error | null) => void;

/** Ends the call with the error. */
export function failStream(call: Stream, error: Error): void {
  // Headers are sent first, because otherwise the client treats the error as a broken connection.
  call.sendMetadata(new Metadata());
  call.emit('error', error);
}

/** Discards all of the handler's responses, and ends the call with `error` when the handler ends it. */
export function loseEnd(call: Stream, error: Error): void {
  const end = call.end.bind(call) as Stream['end'];
  call.write = () => true;
  call.end = (() => {
    call.end = end;
    failStream(call, error);
    return call;
  }) as Stream['end'];
}

/** Calls `act` once after `answers` responses have been written. Later responses are discarded. */
export function cutAfter(call: Stream, answers: number, act: () => void): void {
  const write = call.write.bind(call) as (answer: unknown, written: Written) => boolean;
  let sent = 0;
  call.write = (answer: unknown) => {
    if (sent >= answers) return true;
    sent += 1;
    const isLast = sent === answers;
    // Waits one event loop turn, so that the socket can flush the last response.
    return write(answer, () => {
      if (isLast) setImmediate(act);
    });
  };
}

/**
 * Waits for a stream's first request and pauses the stream. `goOn` starts the handler, replays that request and resumes
 * reading.
 */
export function onFirstRequest(
  call: ServerDuplexStream<unknown, unknown>,
  decided: (request: unknown, goOn: (start: () => void) => void) => void,
): void {
  const ended = (): void => void call.end();
  call.once('end', ended);
  call.once('data', (request: unknown) => {
    call.off('end', ended);
    call.pause();
    decided(request, (start) => {
      start();
      call.emit('data', request);
      call.resume();
    });
  });
}
