/**
 * Saves, loads and resets a running stack. A new state is installed only after the stack's programs finish their
 * requests, because they could otherwise write into it.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Faults } from '../faults/index.ts';
import { jsonPieces, toPlain } from '../large-json.ts';
import type { MovableClock } from '../movable-clock.ts';
import type { Extension } from './extension.ts';
import { captureAll, type Holders, parseSaved, prepareAll, type SavedStack } from './saved-stack.ts';
import type { Servers } from './servers.ts';
import { SERVICES, TITLE, UnsupportedError } from './services.ts';
import type { Stack } from './stack-types.ts';

export type Holding = Pick<Stack, 'save' | 'saveAsText' | 'load' | 'reset'> &
  Readonly<{
    /**
     * Records the current state, which has no messages yet, as the empty state. The programs see it while they finish
     * their requests.
     */
    atRest(): void;
    /** Records the current state as the state that a reset restores. */
    ready(): void;
  }>;

export type HoldingPorts = Readonly<{
  servers: Servers;
  movable: MovableClock;
  faults: Pick<Faults, 'clear' | 'up'>;
  /** See extension.ts. */
  extension: Pick<Extension, 'saved' | 'adopt' | 'unsavable'> | undefined;
  /** Counts the stack's requests that are waiting for a response. */
  inFlight: () => number;
  /** Whether the stack's programs have no unfinished requests. */
  isIdle: () => Promise<boolean>;
  log: (line: string) => void;
}>;

/** Long enough for a function's calls to fail and be retried once, even on an overloaded machine. */
const IDLE_LIMIT_MS = 60_000;
const LOOK_EVERY_MS = 5;

export function holding(ports: HoldingPorts): Holding {
  const { servers, movable, faults, extension, inFlight, isIdle, log } = ports;
  const entries = Object.entries(servers);
  const foreign = SERVICES.find((name) => servers[name] !== undefined && servers[name].own === undefined);
  const refusal =
    foreign === undefined ? extension?.unsavable : `${TITLE[foreign]} runs on an external emulator`;
  const holders: Holders = Object.fromEntries(entries.map(([name, { own }]) => [name, own]));
  const capture = (): SavedStack => ({ ...captureAll(holders, movable.now()), ...extension?.saved });
  const saveHere = (): SavedStack => toPlain(capture());
  let empty = refusal === undefined ? saveHere() : undefined;
  let baseline: SavedStack | undefined;

  const assertPossible = (what: string): SavedStack => {
    if (empty !== undefined) return empty;
    throw new UnsupportedError(`Cannot ${what} the state, because ${refusal}.`);
  };

  const isClean = async (): Promise<boolean> => (await isIdle()) && inFlight() === 0;

  /** Repeatedly clears the servers' state until the programs have no request in progress. */
  async function drain(standard: SavedStack): Promise<void> {
    const end = performance.now() + IDLE_LIMIT_MS;
    do {
      const clear = await prepareAll(holders, movable, standard);
      await clear();
      await wait(LOOK_EVERY_MS);
    } while (!(await isClean()) && performance.now() < end);
    if (!(await isIdle()))
      log('The state was replaced while a program was still handling an earlier request.');
  }

  let replacing: Promise<unknown> = Promise.resolve();
  /**
   * Replacements run one at a time, so that a long load cannot undo a later reset. A service that is missing from
   * `saved` gets its state from `standard`.
   */
  function replace(saved: SavedStack, standard: SavedStack): Promise<void> {
    const replaced = replacing.then(async () => {
      const apply = await prepareAll(holders, movable, { ...standard, ...saved });
      if (!(await isClean())) await drain(standard);
      await apply();
    });
    replacing = replaced.catch(() => undefined);
    return replaced;
  }

  return {
    save() {
      assertPossible('save');
      return saveHere();
    },
    saveAsText() {
      assertPossible('save');
      return jsonPieces(capture());
    },
    async load(saved) {
      const standard = assertPossible('load');
      const parsed = parseSaved(saved, holders);
      const fitting = extension?.adopt(parsed) ?? parsed;
      await replace(fitting, standard);
    },
    async reset() {
      const standard = assertPossible('reset');
      faults.clear();
      await replace(baseline ?? standard, standard);
      // End outages after the replacement, so that the services come back with the new state.
      await faults.up();
      movable.resume();
    },
    atRest() {
      if (empty !== undefined) empty = saveHere();
    },
    ready() {
      if (empty !== undefined) baseline = saveHere();
    },
  };
}
