import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { debounceViolations } from './debounce-model.ts';
import { bursts } from './programs.ts';
import type { Way } from './run-program.ts';

/** The number of random scenarios. */
const RUNS = byDepth(100, 3_000);

const search = (way: Way, numRuns: number): Promise<void> =>
  fc.assert(
    fc.asyncProperty(bursts, async (program) => assert.deepEqual(await debounceViolations(way, program), [])),
    { numRuns, seed: SEED },
  );

test('debounce keeps its invariants under failures, duplicates and reordering', () => search({}, RUNS));

test('debounce keeps its invariants for messages that are too large for a task', () =>
  search({ isLarge: true }, Math.ceil(RUNS / 10)));
