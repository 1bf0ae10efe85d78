/**
 * Enforces IAM policies by rejecting an unauthorized call before it runs. Only resource-level policies exist here, so
 * project-level calls, such as listing or creating topics, are always allowed.
 */
import type { sendUnaryData, ServerDuplexStream, ServerUnaryCall, UntypedHandleCall } from '@grpc/grpc-js';
import { stringAt } from '../faults/methods.ts';
import { failStream, onFirstRequest } from '../faults/streams.ts';
import type { Intercept } from '../edge/grpc-server.ts';
import { isPermitted } from './access.ts';
import type { IamPorts } from './methods.ts';

/** Maps each method to its required permissions and the request fields that name the resources. */
export type MethodRequirements = Readonly<Record<string, readonly Requirement[]>>;
export type Requirement = Readonly<{ permission: string; path: string }>;

export const requirePermission = (permission: string, path: string): Requirement => ({ permission, path });

/** Returns an error if the call is not permitted. */
export type PermissionCheck = (method: string, request: unknown) => Error | undefined;

export type PermissionCheckPorts = IamPorts &
  Readonly<{
    needs: MethodRequirements;
    /** Maps a resource name from a request to the resource whose policy applies, or to '' if there is none. */
    owner: (name: string, permission: string) => string;
    refusal: (permission: string, resource: string) => Error;
  }>;

export function createPermissionCheck({
  needs,
  policies,
  resource,
  caller,
  owner,
  refusal,
}: PermissionCheckPorts): PermissionCheck {
  return (method, request) => {
    const member = caller();
    if (member === undefined) return undefined;
    for (const { permission, path } of needs[method] ?? []) {
      const name = owner(stringAt(request, path), permission);
      const policyHolder = name === '' ? undefined : tryFindHolder(() => resource(name).holder);
      // A missing resource passes this check, so that the method's handler can report it as not found.
      if (policyHolder !== undefined && !isPermitted(policies.get(policyHolder), member, permission)) {
        return refusal(permission, name);
      }
    }
    return undefined;
  };
}

function tryFindHolder(findHolder: () => object): object | undefined {
  try {
    return findHolder();
  } catch {
    return undefined;
  }
}

/**
 * Returns an interceptor that checks permissions before each handler. `innerInterceptor` is another interceptor to combine it
 * with.
 */
export function guardCalls(checkPermission: PermissionCheck, innerInterceptor?: Intercept): Intercept {
  return (name, definition, handler, dropConnection) => {
    const guardedHandler = definition.requestStream
      ? guardStream(checkPermission, name, handler)
      : guardUnary(checkPermission, name, handler);
    return innerInterceptor === undefined
      ? guardedHandler
      : innerInterceptor(name, definition, guardedHandler, dropConnection);
  };
}

type UnaryHandler = (call: ServerUnaryCall<unknown, unknown>, callback: sendUnaryData<unknown>) => void;

function guardUnary(
  checkPermission: PermissionCheck,
  name: string,
  untypedHandler: UntypedHandleCall,
): UntypedHandleCall {
  const handler = untypedHandler as UnaryHandler;
  return (call: ServerUnaryCall<unknown, unknown>, callback: sendUnaryData<unknown>): void => {
    const permissionError = checkPermission(name, call.request);
    if (permissionError === undefined) handler(call, callback);
    else callback(permissionError);
  };
}

/** A stream is authorized by its first request, which names the resource. */
function guardStream(
  checkPermission: PermissionCheck,
  name: string,
  untypedHandler: UntypedHandleCall,
): UntypedHandleCall {
  const handler = untypedHandler as (call: ServerDuplexStream<unknown, unknown>) => void;
  return (call: ServerDuplexStream<unknown, unknown>): void => {
    onFirstRequest(call, (request, proceed) => {
      const permissionError = checkPermission(name, request);
      if (permissionError === undefined) proceed(() => handler(call));
      else failStream(call, permissionError);
    });
  };
}
