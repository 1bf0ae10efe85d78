/** The saved state of a stack as plain JSON: each server's data and the time. A load is all or nothing. */
import type { ServerState } from '../faults/restart.ts';
import type { MovableClock } from '../time/movable-clock.ts';
import { mapSteps, runInTurns } from '../collections/steps.ts';
import { SERVICES, type Service, SERVICE_TITLES } from '../services.ts';

export type SavedStack = Readonly<{
  version: 1;
  /** Milliseconds since the epoch, on the stack's clock. */
  now: number;
  pubsub?: object;
  firestore?: object;
  tasks?: object;
  /**
   * The URLs of the saving stack's functions, by name. A stack that loads the state replaces these push endpoints with
   * the URLs of its own functions.
   */
  functions?: Readonly<Record<string, string>>;
  /** The full names of the subscriptions whose pushes were paused, which otherwise look like pull subscriptions. */
  pausedPushes?: readonly string[];
}>;

/** The stack's initial state is invalid. */
export class StateError extends Error {
  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'StateError';
  }
}

/** The part of a server that saves and restores its state. */
export type StatefulServer = ServerState;
export type StatefulServers = Readonly<Partial<Record<Service, StatefulServer>>>;

/**
 * The latest time that the clock may be set to. The clock keeps running from there, so this leaves one year before the
 * limit of Google's timestamps (https://protobuf.dev/reference/protobuf/google.protobuf/#timestamp). It is also within
 * the range of a Date.
 */
export const MAX_CLOCK_MS = Date.UTC(9999, 0, 1);

/** Captures the state of all servers. Long lists in the result are lazy iterators instead of arrays. */
export function captureServers(servers: StatefulServers, now: number): SavedStack {
  const serverStates = SERVICES.flatMap((name) => {
    const server = servers[name];
    return server === undefined ? [] : [[name, server.capture()] as const];
  });
  return { version: 1, now, ...Object.fromEntries(serverStates) };
}

/** Validates the top level of a saved state. Throws a one-line error that names the invalid field. */
export function parseSavedStack(savedState: unknown, servers: StatefulServers): SavedStack {
  if (typeof savedState !== 'object' || savedState === null || Array.isArray(savedState)) {
    throw new Error(
      `The saved state is ${previewValue(savedState)}. Expected: an object returned by save().`,
    );
  }
  const { version, now, ...parts } = savedState as Readonly<Record<string, unknown>>;
  if (version !== 1) throw new Error(`version is ${previewValue(version)}. Expected: 1.`);
  if (typeof now !== 'number' || !(now >= 0 && now <= MAX_CLOCK_MS)) {
    throw new Error(
      `now is ${previewValue(now)}. Expected: milliseconds since the epoch, before the year 9999.`,
    );
  }
  for (const [name, part] of Object.entries(parts)) {
    if (typeof part !== 'object' || part === null)
      throw new Error(`${name} is ${previewValue(part)}. Expected: an object.`);
    if (name === 'functions') {
      const [invalidName, url] = Object.entries(part).find(([, value]) => typeof value !== 'string') ?? [];
      if (invalidName !== undefined)
        throw new Error(`functions.${invalidName} is ${previewValue(url)}. Expected: a string.`);
      continue;
    }
    if (name === 'pausedPushes') {
      if (!Array.isArray(part) || part.some((value) => typeof value !== 'string'))
        throw new Error(`pausedPushes is ${previewValue(part)}. Expected: an array of strings.`);
      continue;
    }
    const service = SERVICES.find((candidate) => candidate === name);
    if (service === undefined) {
      throw new Error(
        `${name} is an unknown field. Expected: version, now, ${SERVICES.join(', ')}, functions, pausedPushes.`,
      );
    }
    if (servers[service] === undefined) {
      throw new Error(
        `${name} contains ${SERVICE_TITLES[service]} data, but this stack does not run that service.`,
      );
    }
  }
  return savedState as SavedStack;
}

/**
 * Lets each server build its new state while it keeps serving from its current state. If a server throws, this rejects
 * and nothing changes. The returned function installs all the new states in one event loop turn. It also advances the
 * clock to the saved time if that time is in the future.
 */
export async function prepareServers(
  servers: StatefulServers,
  clock: MovableClock,
  savedState: SavedStack,
): Promise<() => Promise<void>> {
  const installers = await runInTurns(
    mapSteps(SERVICES, function* (name) {
      try {
        return servers[name] && (yield* servers[name].prepare(savedState[name]));
      } catch (error) {
        const text = error instanceof Error ? error.message : String(error);
        throw new Error(text.startsWith(name) ? text : `${name}: ${text}`, { cause: error });
      }
    }),
  );
  return () =>
    clock.startAt(savedState.now, () => {
      for (const installState of installers) installState?.();
    });
}

const previewValue = (value: unknown): string => (JSON.stringify(value) ?? String(value)).slice(0, 100);
