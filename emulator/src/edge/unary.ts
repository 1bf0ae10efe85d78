/**
 * Adapts a plain function to a unary gRPC handler. Its return value becomes the response, and a thrown StatusError
 * becomes the status.
 */
import type { handleUnaryCall, ServerUnaryCall } from '@grpc/grpc-js';
import type { Definition, Rpc } from './protos.ts';
import { toStatus } from './status.ts';

export type Log = (line: string) => void;

/**
 * Validation errors are stored per request, because an error thrown by a deserializer reaches the client as INTERNAL.
 */
const validationErrors = new WeakMap<object, unknown>();

export function unary<Request extends object, Response>(
  log: Log,
  handler: (request: Request, call: ServerUnaryCall<Request, Response>) => Response | Promise<Response>,
): handleUnaryCall<Request, Response> {
  return (call, callback) => {
    const handleCall = async (): Promise<void> => {
      try {
        if (validationErrors.has(call.request)) throw validationErrors.get(call.request);
        callback(null, await handler(call.request, call));
      } catch (error) {
        callback(toStatus(error, call.getPath(), log));
      }
    };
    void handleCall();
  };
}

/**
 * Adds a check of the encoded request to the unary methods that match `methodPattern`. An error from `validateBytes` becomes the
 * call's status.
 */
export function withRequestBytesCheck(
  definition: Definition,
  methodPattern: RegExp,
  validateBytes: (bytes: Buffer, rpc: Rpc) => void,
): Definition {
  const withValidation = (rpc: Rpc): Rpc => ({
    ...rpc,
    requestDeserialize(bytes) {
      const request = rpc.requestDeserialize(bytes) as object;
      try {
        validateBytes(bytes, rpc);
      } catch (error) {
        validationErrors.set(request, error);
      }
      return request;
    },
  });
  return Object.fromEntries(
    Object.entries(definition).map(([name, rpc]) => [
      name,
      methodPattern.test(name) ? withValidation(rpc) : rpc,
    ]),
  );
}
