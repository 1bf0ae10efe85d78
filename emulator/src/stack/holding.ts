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
    /** What the stack holds now, with no message in it, is what its programs find while they come to an end. */
    atRest(): void;
    /** What the stack holds now is what a reset brings back. */
    ready(): void;
  }>;

export type HoldingPorts = Readonly<{
  servers: Servers;
  movable: MovableClock;
  faults: Pick<Faults, 'clear' | 'up'>;
  /** See extension.ts. */
  extension: Pick<Extension, 'saved' | 'adopt' | 'unsavable'> | undefined;
  /** Requests that the stack has sent and that are not answered. */
  inFlight: () => number;
  /** Whether none of the stack's programs still works on a request. */
  isIdle: () => Promise<boolean>;
  log: (line: string) => void;
}>;

/** Longer than a function's calls take to fail and be tried again once, on a machine that is far too busy. */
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

  /** Takes away what the programs work on, so that they come to an end soon, and waits for that. */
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
  /** One after the other, so that a long load does not undo a later reset. What `saved` lacks is as in `standard`. */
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
      // With this state, not with the one before.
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
