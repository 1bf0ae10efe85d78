/**
 * Enforces IAM policies by rejecting an unauthorized call before it runs. Only resource-level policies exist here, so
 * project-level calls, such as listing or creating topics, are always allowed.
 */
import type { sendUnaryData, ServerDuplexStream, ServerUnaryCall, UntypedHandleCall } from '@grpc/grpc-js';
import { failStream, onFirstRequest } from '../faults/streams.ts';
import type { Intercept } from '../edge/grpc-server.ts';
import { isPermitted } from './access.ts';
import type { IamPorts } from './methods.ts';

/** Maps each method to its required permissions and the request fields that name the resources. */
export type Needs = Readonly<Record<string, readonly Need[]>>;
export type Need = Readonly<{ permission: string; path: string }>;

export const need = (permission: string, path: string): Need => ({ permission, path });

/** Returns an error if the call is not permitted. */
export type Check = (method: string, request: unknown) => Error | undefined;

export type CheckPorts = IamPorts &
  Readonly<{
    needs: Needs;
    /** Maps a resource name from a request to the resource whose policy applies, or to '' if there is none. */
    owner: (name: string, permission: string) => string;
    refusal: (permission: string, resource: string) => Error;
  }>;

export function checkCalls({ needs, policies, resource, caller, owner, refusal }: CheckPorts): Check {
  return (method, request) => {
    const member = caller();
    if (member === undefined) return undefined;
    for (const { permission, path } of needs[method] ?? []) {
      const name = owner(valueAt(request, path), permission);
      const holder = name === '' ? undefined : holderOf(() => resource(name).holder);
      // If the resource does not exist, the method itself reports that.
      if (holder !== undefined && !isPermitted(policies.get(holder), member, permission)) {
        return refusal(permission, name);
      }
    }
    return undefined;
  };
}

function holderOf(find: () => object): object | undefined {
  try {
    return find();
  } catch {
    return undefined;
  }
}

function valueAt(request: unknown, path: string): string {
  let value: unknown = request;
  for (const step of path.split('.')) {
    value = typeof value === 'object' && value !== null ? Reflect.get(value, step) : undefined;
  }
  return typeof value === 'string' ? value : '';
}

/**
 * Returns an interceptor that checks permissions before each handler. `inner` is another interceptor to combine it
 * with.
 */
export function guardCalls(check: Check, inner?: Intercept): Intercept {
  return (name, definition, handler, cut) => {
    const guarded = definition.requestStream
      ? guardStream(check, name, handler)
      : guardUnary(check, name, handler);
    return inner === undefined ? guarded : inner(name, definition, guarded, cut);
  };
}

type UnaryHandler = (call: ServerUnaryCall<unknown, unknown>, callback: sendUnaryData<unknown>) => void;

function guardUnary(check: Check, name: string, plain: UntypedHandleCall): UntypedHandleCall {
  const handler = plain as UnaryHandler;
  return (call: ServerUnaryCall<unknown, unknown>, callback: sendUnaryData<unknown>): void => {
    const refused = check(name, call.request);
    if (refused === undefined) handler(call, callback);
    else callback(refused);
  };
}

/** A stream is authorized by its first request, which names the resource. */
function guardStream(check: Check, name: string, plain: UntypedHandleCall): UntypedHandleCall {
  const handler = plain as (call: ServerDuplexStream<unknown, unknown>) => void;
  return (call: ServerDuplexStream<unknown, unknown>): void => {
    onFirstRequest(call, (request, goOn) => {
      const refused = check(name, request);
      if (refused === undefined) goOn(() => handler(call));
      else failStream(call, refused);
    });
  };
}
