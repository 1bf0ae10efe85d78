/** Fault injection for the servers, the stack and its users. The package's README describes the rules and actions. */
export type { Caller, CallVerdict, IncomingCall } from './caller.ts';
export { createFaults, type Faults } from './faults.ts';
export { handleFaultRequest } from './http.ts';
export type { Action, Plan, RestartSpec, Rule } from './plan.ts';
export type { FaultRecord } from './record.ts';
