/**
 * Counts UNIMPLEMENTED responses by full method name, so that a user can see which unsupported methods, services and
 * options were used.
 */
import {
  type MethodDefinition,
  type sendUnaryData,
  type ServerErrorResponse,
  type ServerUnaryCall,
  type ServerWritableStream,
  status,
  type UntypedHandleCall,
} from '@grpc/grpc-js';

export type UnimplementedCounter = Readonly<{
  /** `method` has the form `google.pubsub.v1.Publisher/CreateTopic`. */
  count(method: string): void;
  /** Wraps the handler of the method at `path`, and counts its UNIMPLEMENTED errors. */
  watched(
    path: string,
    definition: MethodDefinition<unknown, unknown>,
    handler: UntypedHandleCall,
  ): UntypedHandleCall;
  counts(): Readonly<Record<string, number>>;
}>;

/**
 * Limits the number of distinct method names that are counted, because clients can send any name. Further names share
 * one counter.
 */
const MAX_METHOD_NAMES = 1_000;
const OVERFLOW_NAME = 'others';

export function countUnimplemented(): UnimplementedCounter {
  const counts = new Map<string, number>();
  const incrementCount = (method: string): void => {
    const name = counts.size < MAX_METHOD_NAMES || counts.has(method) ? method : OVERFLOW_NAME;
    counts.set(name, (counts.get(name) ?? 0) + 1);
  };
  const countIfUnimplemented = (path: string, error: Partial<ServerErrorResponse> | null): void => {
    if (error?.code === status.UNIMPLEMENTED) incrementCount(methodOf(path));
  };
  return {
    count: incrementCount,
    watched(path, { requestStream, responseStream }, handler) {
      if (requestStream || responseStream) {
        const streamHandler = handler as (call: ServerWritableStream<unknown, unknown>) => void;
        return (call: ServerWritableStream<unknown, unknown>) => {
          call.once('error', (error) => countIfUnimplemented(path, error));
          streamHandler(call);
        };
      }
      const unaryHandler = handler as (
        call: ServerUnaryCall<unknown, unknown>,
        callback: sendUnaryData<unknown>,
      ) => void;
      return (call: ServerUnaryCall<unknown, unknown>, callback: sendUnaryData<unknown>) =>
        unaryHandler(call, (error, value, trailer, flags) => {
          countIfUnimplemented(path, error);
          callback(error, value, trailer, flags);
        });
    },
    counts: () => Object.fromEntries(counts),
  };
}

/** Returns the method name, which is its path without the leading slash. */
export const methodOf = (path: string): string => path.replace(/^\//, '');
