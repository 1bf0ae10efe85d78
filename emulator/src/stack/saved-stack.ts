/** The saved state of a stack as plain JSON: each server's data and the time. A load is all or nothing. */
import type { State } from '../faults/restart.ts';
import type { MovableClock } from '../movable-clock.ts';
import { mapSteps, runInTurns } from '../steps.ts';
import { SERVICES, type Service, TITLE } from './services.ts';

export type SavedStack = Readonly<{
  version: 1;
  /** Milliseconds since the epoch, by the stack's clock. */
  now: number;
  pubsub?: object;
  firestore?: object;
  tasks?: object;
  /** Of a toolkit: where its pushes went, so that they go to the functions of the stack that loads it. */
  functions?: Readonly<Record<string, string>>;
}>;

/** The stack's initial state is invalid. */
export class StateError extends Error {
  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'StateError';
  }
}

/** A server, as far as its state goes. */
export type Holder = State;
export type Holders = Readonly<Partial<Record<Service, Holder>>>;

/**
 * The clock goes on from there and never back: a year is left of those that a timestamp of Google's APIs can hold
 * (https://protobuf.dev/reference/protobuf/google.protobuf/#timestamp), and no time is one that a Date cannot.
 */
export const LATEST_MS = Date.UTC(9999, 0, 1);

/** With iterators for its long lists. */
export function captureAll(holders: Holders, now: number): SavedStack {
  const parts = SERVICES.flatMap((name) => {
    const holder = holders[name];
    return holder === undefined ? [] : [[name, holder.capture()] as const];
  });
  return { version: 1, now, ...Object.fromEntries(parts) };
}

/** Throws an error of one line that names the place. */
export function parseSaved(saved: unknown, holders: Holders): SavedStack {
  if (typeof saved !== 'object' || saved === null || Array.isArray(saved)) {
    throw new Error(`The saved state is ${shown(saved)}. Expected: an object returned by save().`);
  }
  const { version, now, ...parts } = saved as Readonly<Record<string, unknown>>;
  if (version !== 1) throw new Error(`version is ${shown(version)}. Expected: 1.`);
  if (typeof now !== 'number' || !(now >= 0 && now <= LATEST_MS)) {
    throw new Error(`now is ${shown(now)}. Expected: milliseconds since the epoch, before the year 9999.`);
  }
  for (const [name, part] of Object.entries(parts)) {
    if (typeof part !== 'object' || part === null)
      throw new Error(`${name} is ${shown(part)}. Expected: an object.`);
    if (name === 'functions') {
      const [bad, url] = Object.entries(part).find(([, value]) => typeof value !== 'string') ?? [];
      if (bad !== undefined) throw new Error(`functions.${bad} is ${shown(url)}. Expected: a string.`);
      continue;
    }
    const service = SERVICES.find((known) => known === name);
    if (service === undefined) {
      throw new Error(
        `${name} is an unknown field. Expected: version, now, ${SERVICES.join(', ')}, functions.`,
      );
    }
    if (holders[service] === undefined) {
      throw new Error(`${name} contains ${TITLE[service]} data, but this stack does not run that service.`);
    }
  }
  return saved as SavedStack;
}

/**
 * Every server builds its part while it goes on answering from the state that it has. Rejects as one of them throws, and then
 * nothing has changed. The result puts all parts in place in one turn, at the saved time if that is later than now.
 */
export async function prepareAll(
  holders: Holders,
  clock: MovableClock,
  saved: SavedStack,
): Promise<() => Promise<void>> {
  const parts = await runInTurns(
    mapSteps(SERVICES, function* (name) {
      try {
        return holders[name] && (yield* holders[name].prepare(saved[name]));
      } catch (error) {
        const text = error instanceof Error ? error.message : String(error);
        throw new Error(text.startsWith(name) ? text : `${name}: ${text}`, { cause: error });
      }
    }),
  );
  return () =>
    clock.startAt(saved.now, () => {
      for (const apply of parts) apply?.();
    });
}

const shown = (value: unknown): string => (JSON.stringify(value) ?? String(value)).slice(0, 100);
