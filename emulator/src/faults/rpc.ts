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
import type { Intercept } from '../edge/grpc-server.ts';
import type { CallVerdict } from './caller.ts';
import type { Fault, Faults } from './faults.ts';
import { brokenOff, lostReply, refusal } from './injected-error.ts';
import { type Method, resourceOf, rpcMethod } from './methods.ts';
import type { Action, Service } from './plan.ts';
import { cutAfter, failStream, loseEnd, onFirstRequest } from './streams.ts';

type UnaryCall = ServerUnaryCall<unknown, unknown>;
type UnaryHandler = (call: UnaryCall, callback: sendUnaryData<unknown>) => void;
type Stream = ServerWritableStream<unknown, unknown>;
type Duplex = ServerDuplexStream<unknown, unknown>;

/** Returns a reason if the real service never has this fault on such a call. */
export type SkipCall = (action: Action, resource: string) => string | undefined;

type Site = Readonly<{
  faults: Faults;
  service: Service;
  name: string;
  method: Method;
  cut: (peer: string) => void;
  decide: (request: unknown) => Fault | undefined;
}>;

export function rpcFaults(faults: Faults, service: Service, skip?: SkipCall): Intercept {
  return (name, rpc, handler, cut) => {
    const { requestStream, responseStream } = rpc;
    const method = rpcMethod(name, rpc);
    const decide = (request: unknown): Fault | undefined => {
      const resource = resourceOf(method, request);
      return faults.decide(service, name, resource, skip && { skip: (action) => skip(action, resource) });
    };
    const site: Site = { faults, service, name, method, cut, decide };
    if (requestStream) return duplex(site, handler);
    return responseStream ? serverStream(site, handler) : unary(site, handler);
  };
}

/** Calls `proceed` with the request's fault. This is synchronous unless an attached caller has an `onCall` hook. */
function whenDecided(
  { faults, service, name, method, decide }: Site,
  request: unknown,
  proceed: (fault: Fault | undefined, applied?: CallVerdict['applied']) => void,
): void {
  const byRules = (): Fault | undefined => (faults.concern(service, name) ? decide(request) : undefined);
  const verdict = faults
    .caller()
    ?.onCall?.({ service, method: name, resource: resourceOf(method, request), request });
  if (verdict === undefined) return proceed(byRules());
  void verdict.then(
    ({ action, applied }) => proceed(action === undefined ? byRules() : { action }, applied),
    (error: unknown) => proceed({ action: { type: 'fail', code: 'INTERNAL', message: String(error) } }),
  );
}

const reporting =
  (handler: UnaryHandler, applied: (status: string) => void): UnaryHandler =>
  (call, callback) =>
    handler(call, (error, ...answer) => {
      applied(status[error ? (error.code ?? status.UNKNOWN) : status.OK]);
      callback(error, ...answer);
    });

function killCaller({ faults }: Site, afterwards: () => void): void {
  void Promise.resolve(faults.caller()?.kill()).then(afterwards, afterwards);
}

function unary(site: Site, plain: UntypedHandleCall): UntypedHandleCall {
  const handler = plain as UnaryHandler;
  return (call: UnaryCall, callback: sendUnaryData<unknown>): void =>
    whenDecided(site, call.request, (fault, applied) =>
      answerUnary(site, fault, applied === undefined ? handler : reporting(handler, applied), call, callback),
    );
}

function answerUnary(
  site: Site,
  fault: Fault | undefined,
  handler: UnaryHandler,
  call: UnaryCall,
  callback: sendUnaryData<unknown>,
): void {
  if (fault === undefined) return handler(call, callback);
  const { action } = fault;
  const breakOff = (): void => {
    site.cut(call.getPeer());
    callback(brokenOff());
  };
  switch (action.type) {
    case 'fail':
      return callback(refusal(fault, action));
    case 'lose-reply':
      return handler(call, () => callback(lostReply(fault, action)));
    case 'delay':
      return void setTimeout(() => handler(call, callback), action.ms);
    case 'cut':
      return action.when === 'after' ? handler(call, breakOff) : breakOff();
    case 'kill-caller': {
      const kill = (): void => killCaller(site, breakOff);
      return action.when === 'after' ? handler(call, kill) : kill();
    }
    case 'drop-ack':
      return callback(null, {});
    case 'duplicate':
      // Simulates a client retry after a lost response, so the client receives the second result.
      return handler(call, () => handler(call, callback));
    case 'restart':
      breakOff();
      return restart(site, action);
    case 'lose':
    case 'reorder':
      return handler(call, callback);
  }
}

function serverStream(site: Site, plain: UntypedHandleCall): UntypedHandleCall {
  const handler = plain as (call: Stream) => void;
  return (call: Stream): void =>
    whenDecided(site, call.request, (fault) => {
      if (fault === undefined) return handler(call);
      disturb(site, fault, call, () => handler(call));
    });
}

/** The stream's resource is named in its first request, which reaches the handler after the fault is decided. */
function duplex(site: Site, plain: UntypedHandleCall): UntypedHandleCall {
  const { faults, service, name, decide } = site;
  const handler = plain as (call: Duplex) => void;
  return (call: Duplex): void => {
    if (!faults.concern(service, name)) return handler(call);
    onFirstRequest(call, (request, goOn) => {
      const run = (): void => goOn(() => handler(call));
      const fault = decide(request);
      if (fault === undefined) run();
      else disturb(site, fault, call, run);
    });
  };
}

function disturb(site: Site, fault: Fault, call: Stream | Duplex, run: () => void): void {
  const { action } = fault;
  const breakOff = (): void => {
    site.cut(call.getPeer());
  };
  switch (action.type) {
    case 'fail':
      return failStream(call, refusal(fault, action));
    case 'lose-reply':
      loseEnd(call, lostReply(fault, action));
      return run();
    case 'delay':
      return void setTimeout(() => {
        if (!call.cancelled) run();
      }, action.ms);
    case 'cut':
      if (!action.afterMessages) return breakOff();
      cutAfter(call, action.afterMessages, breakOff);
      return run();
    case 'kill-caller':
      return killCaller(site, breakOff);
    case 'restart':
      breakOff();
      return restart(site, action);
    case 'drop-ack':
    case 'duplicate':
    case 'lose':
    case 'reorder':
      return run();
  }
}

function restart(
  { faults, service }: Site,
  { state, downMs = 0 }: Extract<Action, { type: 'restart' }>,
): void {
  void faults.restartDecided(service, { state, downMs });
}
