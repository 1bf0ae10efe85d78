/**
 * Lets a test register the client process that calls the local stack, so that a fault rule can kill it. Only code in
 * the stack's own process can register a client. A fault plan cannot name a process ID, so a control API request cannot
 * kill an arbitrary process.
 */
import type { Action, Service } from './plan.ts';

/** An RPC with a single request, before the server handles it. */
export type IncomingCall = Readonly<{ service: Service; method: string; resource: string; request: unknown }>;

export type CallVerdict = Readonly<{
  /** The fault to inject into the call. Default: the plan's rules decide. */
  action?: Action | undefined;
  /** Called with the status (such as `OK` or `NOT_FOUND`) after a unary call is handled, even if its reply is lost. */
  applied?(status: string): void;
}>;

export type Caller = Readonly<{
  /** Kills the process for the `kill-caller` action. It must resolve after the process has exited. */
  kill(): Promise<unknown>;
  /** Called for each unary and server-streaming gRPC call from any client. The call waits until the promise settles. */
  onCall?(call: IncomingCall): Promise<CallVerdict>;
}>;
