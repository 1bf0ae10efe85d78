/** The public types of a running stack. */
import type { SavedStack } from './saved-stack.ts';
import type { Service } from '../services.ts';
import type { StackClock } from './stack-clock.ts';
import type { StackFaults } from './stack-faults.ts';

/** The services' addresses as `host:port`, and the control API's URL. */
export type StackAddresses<S extends Service = Service> = Readonly<Record<S, string>> &
  Readonly<{ control: string; project: string }>;

export type StackState = Readonly<{
  addresses: object;
  clock: Readonly<{ nowMs: number; now: string; frozen: boolean; nextDueMs?: number }>;
  /** The number of calls that returned UNIMPLEMENTED, by gRPC method or by REST method and path. */
  unimplemented: Readonly<Partial<Record<Service, Readonly<Record<string, number>>>>>;
  /** The number of injected faults. `faults.log()` lists them. */
  faults: number;
}> &
  /** Counts of each service's contents. An external emulator has `{ external: true }`. */
  Readonly<Partial<Record<Service, object>>>;

export type Stack<S extends Service = Service> = Readonly<{
  addresses: StackAddresses<S>;
  clock: StackClock;
  faults: StackFaults;
  /** Returns the same data as `GET /state`. */
  state(): StackState;
  /**
   * The fields of every document in the project's default Firestore database, by path (`orders/17`), as plain values.
   * Empty when the stack runs no Firestore of its own.
   */
  documents(): Readonly<Record<string, Readonly<Record<string, unknown>>>>;
  /**
   * Returns the services' data and the time as plain JSON, without faults or connections. Throws UnsupportedError if a
   * service runs on an external emulator.
   */
  save(): SavedStack;
  /**
   * Returns the saved state as chunks of JSON text, for a state that is too large for one string. The chunks show the
   * state at the time of this call, and can be read once.
   *
   * @example
   * ```ts
   * await writeFile('state.json', stack.saveAsText());
   * ```
   */
  saveAsText(): Iterable<string>;
  /**
   * Replaces the whole state. A service that is missing from `saved` becomes empty. If the saved time is in the future,
   * the clock jumps to it without firing timers. Requests in flight end as they would in a restart.
   *
   * If the state is invalid, it rejects with the location of the mistake and changes nothing.
   */
  load(saved: unknown): Promise<void>;
  /**
   * Restores the data that the stack started with, removes all faults and ends all outages. The clock resumes from its
   * current time, because it never goes back.
   */
  reset(): Promise<void>;
  /** Stops the stack. You can call it at any time and more than once. */
  close(): Promise<void>;
}>;

export type FunctionControl<Name extends string = string> = Readonly<{
  /**
   * Sends SIGKILL to the named functions, or to all of them, and resolves when they have exited. Without `isolate`, the
   * functions share a process, so they stop and start together.
   */
  kill(...names: readonly Name[]): Promise<void>;
  /** Restarts the named functions, or all of them, on the same ports. Resolves when they are ready. */
  start(...names: readonly Name[]): Promise<void>;
}>;
