/**
 * Saves, loads and resets a running stack. A new state is installed only after the stack's programs finish their
 * requests, because they could otherwise write into it.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Faults } from '../faults/index.ts';
import { jsonPieces, toPlain } from '../json/large-json.ts';
import type { MovableClock } from '../time/movable-clock.ts';
import type { Extension } from './extension.ts';
import {
  captureServers,
  type StatefulServers,
  parseSavedStack,
  prepareServers,
  type SavedStack,
} from './saved-stack.ts';
import type { Servers } from './servers.ts';
import { SERVICES, SERVICE_TITLES, UnsupportedError } from '../services.ts';
import type { Stack } from './stack-types.ts';

export type StateManager = Pick<Stack, 'save' | 'saveAsText' | 'load' | 'reset'> &
  Readonly<{
    /**
     * Records the current state, which has no messages yet, as the empty state. Before a load or reset, the servers are
     * set to this state until the programs finish their requests.
     */
    recordEmptyState(): void;
    /** Records the current state as the state that a reset restores. */
    ready(): void;
  }>;

export type StateManagerPorts = Readonly<{
  servers: Servers;
  movable: MovableClock;
  faults: Pick<Faults, 'clear' | 'up'>;
  /** The toolkit's hooks for saving and loading state, if any. See extension.ts. */
  extension: Pick<Extension, 'saved' | 'adopt' | 'afterReplace' | 'unsavable'> | undefined;
  /** Counts the stack's requests that are waiting for a response. */
  inFlight: () => number;
  /** Whether the stack's programs have no unfinished requests. */
  isIdle: () => Promise<boolean>;
  log: (line: string) => void;
}>;

/**
 * How long a load or reset waits for the functions to finish their requests. It allows their calls to fail and be
 * retried once, even on an overloaded machine.
 */
const DRAIN_TIMEOUT_MS = 60_000;
const POLL_INTERVAL_MS = 5;

export function createStateManager(ports: StateManagerPorts): StateManager {
  const { servers, movable, faults, extension, inFlight, isIdle, log } = ports;
  const serverEntries = Object.entries(servers);
  const externalService = SERVICES.find(
    (name) => servers[name] !== undefined && servers[name].own === undefined,
  );
  const unsupportedReason =
    externalService === undefined
      ? extension?.unsavable
      : `${SERVICE_TITLES[externalService]} runs on an external emulator`;
  const statefulServers: StatefulServers = Object.fromEntries(
    serverEntries.map(([name, { own }]) => [name, own]),
  );
  const captureState = (): SavedStack => ({
    ...captureServers(statefulServers, movable.now()),
    ...extension?.saved(),
  });
  const snapshot = (): SavedStack => toPlain(captureState());
  let savedEmptyState = unsupportedReason === undefined ? snapshot() : undefined;
  let stateAfterReset: SavedStack | undefined;

  const assertSupported = (operation: string): SavedStack => {
    if (savedEmptyState !== undefined) return savedEmptyState;
    throw new UnsupportedError(`Cannot ${operation} the state, because ${unsupportedReason}.`);
  };

  const isDrained = async (): Promise<boolean> => (await isIdle()) && inFlight() === 0;

  /** Repeatedly clears the servers' state until the programs have no request in progress. */
  async function drain(emptyState: SavedStack): Promise<void> {
    const drainDeadlineMs = performance.now() + DRAIN_TIMEOUT_MS;
    do {
      const installEmptyState = await prepareServers(statefulServers, movable, emptyState);
      await installEmptyState();
      await wait(POLL_INTERVAL_MS);
    } while (!(await isDrained()) && performance.now() < drainDeadlineMs);
    if (!(await isIdle()))
      log('The state was replaced while a program was still handling an earlier request.');
  }

  let replacementQueue: Promise<unknown> = Promise.resolve();
  /**
   * Replaces the servers' state. Calls run one at a time, so that a slow load cannot overwrite a later reset. A service
   * that is missing from `savedState` gets its state from `emptyState`.
   */
  function replaceState(savedState: SavedStack, emptyState: SavedStack): Promise<void> {
    const replacement = replacementQueue.then(async () => {
      const installState = await prepareServers(statefulServers, movable, { ...emptyState, ...savedState });
      if (!(await isDrained())) await drain(emptyState);
      await installState();
    });
    replacementQueue = replacement.catch(() => undefined);
    return replacement;
  }

  return {
    save() {
      assertSupported('save');
      return snapshot();
    },
    saveAsText() {
      assertSupported('save');
      return jsonPieces(captureState());
    },
    async load(savedState) {
      const emptyState = assertSupported('load');
      const parsedState = parseSavedStack(savedState, statefulServers);
      const adaptedState = extension?.adopt(parsedState) ?? parsedState;
      await replaceState(adaptedState, emptyState);
      await extension?.afterReplace?.(parsedState);
    },
    async reset() {
      const emptyState = assertSupported('reset');
      faults.clear();
      await replaceState(stateAfterReset ?? emptyState, emptyState);
      // End simulated outages only after replacing the state, so that the services restart with the new state.
      await faults.up();
      movable.resume();
      await extension?.afterReplace?.(stateAfterReset ?? emptyState);
    },
    recordEmptyState() {
      if (savedEmptyState !== undefined) savedEmptyState = snapshot();
    },
    ready() {
      if (savedEmptyState !== undefined) stateAfterReset = snapshot();
    },
  };
}
