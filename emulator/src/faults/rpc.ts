/**
 * Wraps each gRPC handler to inject faults. Calls to a method without a rule pass straight through.
 *
 * A delay is in real time. The request then runs even if its client has given up, like a request that is late on the
 * network. Destroying a connection ends all calls on it.
 */
import type {
  sendUnaryData,
  ServerDuplexStream,
  ServerUnaryCall,
  ServerWritableStream,
  UntypedHandleCall,
} from '@grpc/grpc-js';
import { status } from '@grpc/grpc-js';
import type { Clock } from '../time/clock.ts';
import type { Intercept } from '../edge/grpc-server.ts';
import type { CallVerdict } from './caller.ts';
import type { Fault, Faults } from './faults.ts';
import {
  connectionCutError,
  lostReplyError,
  injectedFailureError,
  streamClosedError,
} from './injected-error.ts';
import { type Method, resourceOf, rpcMethod } from './methods.ts';
import { toOutageError } from './outage-error.ts';
import type { Action, Service } from './plan.ts';
import { cutAfter, failStream, discardResponses, onFirstRequest } from './streams.ts';

type UnaryCall = ServerUnaryCall<unknown, unknown>;
type UnaryHandler = (call: UnaryCall, callback: sendUnaryData<unknown>) => void;
type WritableCall = ServerWritableStream<unknown, unknown>;
type DuplexCall = ServerDuplexStream<unknown, unknown>;

/** Returns a reason to skip the fault if it could never happen to such a call on the real service. */
export type GetSkipReason = (action: Action, resource: string) => string | undefined;

type MethodContext = Readonly<{
  faults: Faults;
  service: Service;
  clock: Clock;
  name: string;
  method: Method;
  cut: (peer: string) => void;
  decide: (request: unknown) => Fault | undefined;
}>;

export function rpcFaults(
  faults: Faults,
  service: Service,
  clock: Clock,
  getSkipReason?: GetSkipReason,
): Intercept {
  return (name, rpc, handler, dropConnection) => {
    const { requestStream, responseStream } = rpc;
    const method = rpcMethod(name, rpc);
    const decideFault = (request: unknown): Fault | undefined => {
      const resource = resourceOf(method, request);
      return faults.decide(
        service,
        name,
        resource,
        getSkipReason && { skip: (action) => getSkipReason(action, resource) },
      );
    };
    const context: MethodContext = {
      faults,
      service,
      clock,
      name,
      method,
      cut: dropConnection,
      decide: decideFault,
    };
    if (requestStream) return wrapDuplexHandler(context, handler);
    return responseStream ? wrapServerStreamHandler(context, handler) : wrapUnaryHandler(context, handler);
  };
}

/** Calls `continueCall` with the request's fault. This is synchronous unless an attached caller has an `onCall` hook. */
function withFault(
  { faults, service, name, method, decide }: MethodContext,
  request: unknown,
  continueCall: (fault: Fault | undefined, onApplied?: CallVerdict['applied']) => void,
): void {
  const faultFromRules = (): Fault | undefined =>
    faults.concern(service, name) ? decide(request) : undefined;
  const hookResult = faults
    .caller()
    ?.onCall?.({ service, method: name, resource: resourceOf(method, request), request });
  if (hookResult === undefined) return continueCall(faultFromRules());
  void hookResult.then(
    ({ action, applied }) => continueCall(action === undefined ? faultFromRules() : { action }, applied),
    (error: unknown) => continueCall({ action: { type: 'fail', code: 'INTERNAL', message: String(error) } }),
  );
}

const withStatusReport =
  (handler: UnaryHandler, onApplied: (status: string) => void): UnaryHandler =>
  (call, callback) =>
    handler(call, (error, ...response) => {
      onApplied(status[error ? (error.code ?? status.UNKNOWN) : status.OK]);
      callback(error, ...response);
    });

/** A client reopens a bidirectional stream in the background, and would give it up for good after an outage's error. */
function failureOf(
  { method }: MethodContext,
  fault: Fault,
  action: Extract<Action, { type: 'fail' }>,
): Error {
  const error = injectedFailureError(fault, action);
  return fault.isOutage && method.kind !== 'bidiStream' ? toOutageError(error) : error;
}

function killCaller({ faults }: MethodContext, onKilled: () => void): void {
  void Promise.resolve(faults.caller()?.kill()).then(onKilled, onKilled);
}

function wrapUnaryHandler(context: MethodContext, originalHandler: UntypedHandleCall): UntypedHandleCall {
  const handler = originalHandler as UnaryHandler;
  return (call: UnaryCall, callback: sendUnaryData<unknown>): void =>
    withFault(context, call.request, (fault, onApplied) =>
      applyUnaryFault(
        context,
        fault,
        onApplied === undefined ? handler : withStatusReport(handler, onApplied),
        call,
        callback,
      ),
    );
}

function applyUnaryFault(
  context: MethodContext,
  fault: Fault | undefined,
  handler: UnaryHandler,
  call: UnaryCall,
  callback: sendUnaryData<unknown>,
): void {
  if (fault === undefined) return handler(call, callback);
  const { action } = fault;
  const cutConnection = (): void => {
    context.cut(call.getPeer());
    callback(connectionCutError());
  };
  switch (action.type) {
    case 'fail':
      return callback(failureOf(context, fault, action));
    case 'lose-reply':
      return handler(call, () => callback(lostReplyError(fault, action)));
    case 'delay':
      return void setTimeout(() => handler(call, callback), action.ms);
    case 'cut':
      return action.when === 'after' ? handler(call, cutConnection) : cutConnection();
    case 'kill-caller': {
      const killAndDisconnect = (): void => killCaller(context, cutConnection);
      return action.when === 'after' ? handler(call, killAndDisconnect) : killAndDisconnect();
    }
    case 'drop-ack':
      return callback(null, {});
    case 'duplicate':
      // Simulates a client retry after a lost response, so the client receives the second result.
      return handler(call, () => handler(call, callback));
    case 'restart':
      cutConnection();
      return restartService(context, action);
    case 'close':
    case 'limit-streams':
    case 'lose':
    case 'reorder':
      return handler(call, callback);
  }
}

function wrapServerStreamHandler(
  context: MethodContext,
  originalHandler: UntypedHandleCall,
): UntypedHandleCall {
  const handler = originalHandler as (call: WritableCall) => void;
  return (call: WritableCall): void =>
    withFault(context, call.request, (fault) => {
      if (fault === undefined) return handler(call);
      applyStreamFault(context, fault, call, () => handler(call));
    });
}

/**
 * Adds fault injection to a bidirectional stream. The fault depends on the resource named in the first request, so that
 * request is held back from the handler until the fault is chosen.
 */
function wrapDuplexHandler(context: MethodContext, originalHandler: UntypedHandleCall): UntypedHandleCall {
  const { faults, service, name, decide } = context;
  const handler = originalHandler as (call: DuplexCall) => void;
  return (call: DuplexCall): void => {
    if (!faults.concern(service, name)) return handler(call);
    onFirstRequest(call, (request, resume) => {
      const runHandler = (): void => resume(() => handler(call));
      const fault = decide(request);
      if (fault === undefined) runHandler();
      else applyStreamFault(context, fault, call, runHandler);
    });
  };
}

function applyStreamFault(
  context: MethodContext,
  fault: Fault,
  call: WritableCall | DuplexCall,
  runHandler: () => void,
): void {
  const { action } = fault;
  const cutConnection = (): void => {
    context.cut(call.getPeer());
  };
  switch (action.type) {
    case 'fail':
      return failStream(call, failureOf(context, fault, action));
    case 'lose-reply':
      discardResponses(call, lostReplyError(fault, action));
      return runHandler();
    case 'delay':
      return void setTimeout(() => {
        if (!call.cancelled) runHandler();
      }, action.ms);
    case 'cut':
      if (!action.afterMessages) return cutConnection();
      cutAfter(call, action.afterMessages, cutConnection);
      return runHandler();
    case 'kill-caller':
      return killCaller(context, cutConnection);
    case 'restart':
      cutConnection();
      return restartService(context, action);
    case 'close': {
      const cancelTimer = context.clock.after(action.afterMs, () =>
        call.emit('error', streamClosedError(fault)),
      );
      call.once('close', cancelTimer);
      return runHandler();
    }
    case 'limit-streams':
    case 'drop-ack':
    case 'duplicate':
    case 'lose':
    case 'reorder':
      return runHandler();
  }
}

function restartService(
  { faults, service }: MethodContext,
  { state, downMs = 0 }: Extract<Action, { type: 'restart' }>,
): void {
  void faults.restartDecided(service, { state, downMs });
}
