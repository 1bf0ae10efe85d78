/** Assertions whose failure messages describe the server's actual behavior. */
import assert from 'node:assert/strict';
import { setTimeout as wait } from 'node:timers/promises';
import { inspect, isDeepStrictEqual } from 'node:util';
import { status } from '@grpc/grpc-js';
import type { Case } from '../case.ts';
import type { PubsubWorld } from './world.ts';

export type PubsubCase = Case<PubsubWorld>;

type Code = keyof typeof status;

/** Asserts that the call fails with this status code. Pass several codes if the documentation does not specify one. */
export async function refused(
  answer: Promise<unknown>,
  codes: Code | readonly Code[],
  what: string,
): Promise<void> {
  const wanted = [codes].flat();
  const seen = await answer.then(
    () => 'OK',
    (error: Error & { code?: number; details?: string }) =>
      wanted.find((code) => error.code === status[code]) ??
      `${status[error.code ?? -1] ?? 'an error'} (${error.details ?? error.message})`,
  );
  if (!wanted.some((code) => code === seen))
    assert.fail(`${what} is answered ${seen}, not ${wanted.join(' or ')}`);
}

/** Asserts deep equality, with a one-line failure message. */
export function same(seen: unknown, wanted: unknown, what = 'seen'): void {
  if (!isDeepStrictEqual(seen, wanted)) assert.fail(`${what}: ${shown(seen)}; documented: ${shown(wanted)}`);
}

const shown = (value: unknown): string => inspect(value, { breakLength: Infinity, compact: true, depth: 4 });

/** Asserts that the call succeeds, and returns its response. */
export async function accepted<T>(answer: Promise<T>, what: string): Promise<T> {
  try {
    return await answer;
  } catch (error) {
    const { code = -1, details = String(error) } = error as { code?: number; details?: string };
    assert.fail(`${what} is answered ${status[code] ?? 'an error'} (${details}), not OK`);
  }
}

const LOOK_MS = 5;

/**
 * Waits in real time for a condition that does not depend on the server's clock. `what` describes the condition in the
 * timeout message.
 */
export async function until(condition: () => boolean, what: string, limitMs = 10_000): Promise<void> {
  // The timeout is measured by counting checks of the condition, not by elapsed time, so it is extended on a busy
  // machine.
  for (let waited = 0; !condition(); waited += LOOK_MS) {
    if (waited > limitMs) assert.fail(`within ${limitMs / 1_000} s not ${what}`);
    await wait(LOOK_MS);
  }
}

/** Asserts that the condition stays false for `forMs` of real time. */
export async function never(condition: () => boolean, what: string, forMs = 150): Promise<void> {
  for (let waited = 0; waited < forMs; waited += LOOK_MS) {
    assert.ok(!condition(), what);
    await wait(LOOK_MS);
  }
  assert.ok(!condition(), what);
}

/** Returns a function that creates the cases of one feature. */
export const of =
  (feature: string) =>
  (title: string, source: string, run: PubsubCase['run'], embeddedOnly?: string): PubsubCase => ({
    feature,
    title,
    source,
    run,
    ...(embeddedOnly !== undefined && { embeddedOnly }),
  });

/**
 * Creates a case for a feature that the embedded server rejects with UNIMPLEMENTED. `run` checks the real service's
 * behavior.
 */
export const refusedHere = (
  title: string,
  source: string,
  attempt: (world: PubsubWorld) => Promise<unknown>,
  run: PubsubCase['run'],
): PubsubCase => ({
  feature: 'Refused here, not ignored',
  title,
  source,
  run,
  refusedHere: (world) => refused(attempt(world), 'UNIMPLEMENTED', 'it'),
});
