/** The interface through which the toolkit adds its own programs to a stack. */
import type { RestHandler } from '../edge/rest.ts';
import type { Closers } from './closers.ts';
import type { OpenDesk } from './desk.ts';
import type { Looks } from './looks.ts';
import type { SavedStack } from './saved-stack.ts';
import type { Stack } from './stack-types.ts';

/** What lives beside the servers and on their clock. */
export type Extension = Readonly<{
  /** Shown beside the stack's own. */
  addresses: object;
  /** Added to what is saved. */
  saved: object;
  /** Makes what is to be loaded fit. */
  adopt(saved: SavedStack): SavedStack;
  /** Why nothing can be saved, loaded or reset, if so. */
  unsavable?: string;
  /** Variables that the desk needs and that no description may hold. */
  secrets?: Readonly<Record<string, string>>;
  /** Loads the pages of the control address. */
  desk?: () => Promise<OpenDesk>;
  /** Called when the servers and the control API listen; what it starts it adds to `closers` at once. */
  start(
    addresses: Stack['addresses'],
    closers: Closers,
    log: (line: string) => void,
    sight: Sight,
  ): Promise<Extended>;
}>;

/** What the servers hold, and the time of the stack. */
export type Sight = Readonly<{ looks: Looks; now(): number }>;

export type Extended = Readonly<{
  /** Its own paths of the control API. */
  handle: RestHandler;
  /** Requests that it has sent and that are not answered. */
  inFlight(): number;
  /** Awaited at the end of each move of the clock. */
  afterMove(): Promise<void>;
  /** Awaited when a state has been loaded at the start. */
  afterLoad(): Promise<void>;
  /** Whether none of its programs still works on a request, be its sender there or not. */
  isIdle(): Promise<boolean>;
}>;
