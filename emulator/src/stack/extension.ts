/** The interface through which the toolkit adds its own programs to a stack. */
import type { RestHandler } from '../edge/rest.ts';
import type { Faults } from '../faults/index.ts';
import type { PushHolds } from '../pubsub/push/push-holds.ts';
import type { Closers } from '../lifecycle/closers.ts';
import type { OpenDesk } from './desk.ts';
import type { Looks } from './inspectors.ts';
import type { SavedStack } from './saved-stack.ts';
import type { Stack } from './stack-types.ts';

/** Programs that run alongside the servers and share their clock. */
export type Extension = Readonly<{
  /** The extension's addresses, which are merged into the stack's addresses. */
  addresses: object;
  /** Returns the extra fields of the stack's saved state. */
  saved(): object;
  /** Adapts a saved state to this stack before it is loaded. */
  adopt(savedState: SavedStack): SavedStack;
  /** Awaited after each load and reset, with the state as it was saved. */
  afterReplace?(savedState: SavedStack): Promise<void>;
  pushHolds?: PushHolds;
  /** If set, the reason why the state cannot be saved, loaded or reset. */
  unsavable?: string;
  /** Variables that Desk needs but that must not appear in the deployment description. */
  secrets?: Readonly<Record<string, string>>;
  /** Loads Desk, whose pages are served on the control address. */
  desk?: () => Promise<OpenDesk>;
  /**
   * Called once the servers and the control API are listening. It must add each resource to `closers` as soon as it
   * starts that resource.
   */
  start(
    addresses: Stack['addresses'],
    closers: Closers,
    log: (line: string) => void,
    view: StackView,
  ): Promise<RunningExtension>;
}>;

/** Internal access to the servers' state and the stack's time. `reopenDesk` makes Desk read its description again. */
export type StackView = Pick<Faults, 'whileSkippingTime'> &
  Readonly<{
    looks: Looks;
    now(): number;
    reopenDesk(): Promise<void>;
    /** Like `clock.advance`, but does not await `afterMove`. */
    advanceWithoutSweeps(milliseconds: number): Promise<unknown>;
  }>;

export type RunningExtension = Readonly<{
  /** Handles the extension's own routes of the control API. */
  handle: RestHandler;
  /** Counts the extension's requests that are waiting for a response. */
  inFlight(): number;
  /** A hook that the stack awaits each time it has advanced its clock. */
  afterMove(): Promise<void>;
  /** Awaited after an initial state is loaded during startup. */
  afterLoad(): Promise<void>;
  /** Whether the extension's programs have no unfinished requests, counting requests whose sender has disconnected. */
  isIdle(): Promise<boolean>;
}>;
