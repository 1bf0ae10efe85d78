import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { debounceViolations } from './debounce-model.ts';
import { bursts } from './programs.ts';
import type { Way } from './run-program.ts';

/** The number of random scenarios. `npm test -- --lane deep` runs 3,000. */
const RUNS = Number(process.env['TEST_SCHEDULES'] ?? 100);

const search = (way: Way, numRuns: number): Promise<void> =>
  fc.assert(
    fc.asyncProperty(bursts, async (program) => assert.deepEqual(await debounceViolations(way, program), [])),
    { numRuns },
  );

test('debounce keeps its invariants under failures, duplicates and reordering', () => search({}, RUNS));

test('debounce keeps its invariants for messages that are too large for a task', () =>
  search({ isLarge: true }, Math.ceil(RUNS / 10)));
