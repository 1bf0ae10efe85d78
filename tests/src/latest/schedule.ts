/** Random schedules for the `latest` middleware. Times are in milliseconds. */
import fc from 'fast-check';
import type { NetworkFault } from '#shared/testing/engine/faults.ts';
import { drawnFaults } from '../engine/arbitraries.ts';
import { type Death, placesOf } from '../engine/places.ts';

export const PROCESSES = 3;
export const PLACES = placesOf(['read', 'write running', 'renew', 'write done', 'write failed', 'handler']);

const time = fc.oneof(fc.integer({ min: 0, max: 3 }), fc.integer({ min: 0, max: 60_000 }));
const process = fc.nat(PROCESSES - 1);

const delivery = fc.record({
  key: fc.constantFrom('a', 'a', 'a', 'b'),
  version: fc.integer({ min: 1, max: 6 }),
  atMs: time,
  process,
});

export type Schedule = Readonly<{
  /** With `tie`, all messages have the same version, and `version` is the order in which they were published. */
  format: 'integer' | 'time' | 'tie';
  /** Two deliveries with the same key and version are duplicates. */
  deliveries: readonly Readonly<{ key: string; version: number; atMs: number; process: number }>[];
  /** The behavior of the first handler calls. Later calls succeed immediately. */
  runs: readonly Readonly<{ takesMs: number; fails: boolean }>[];
  /** The faults of the first store calls. */
  faults: readonly (NetworkFault | undefined)[];
  deaths: readonly Death<string>[];
  pauses: readonly Readonly<{ process: number; atMs: number; forMs: number }>[];
}>;

export const schedules: fc.Arbitrary<Schedule> = fc.record({
  format: fc.constantFrom('integer', 'time'),
  deliveries: fc.array(delivery, { minLength: 2, maxLength: 10 }),
  runs: fc.array(fc.record({ takesMs: time, fails: fc.boolean() }), { maxLength: 8 }),
  faults: fc.array(
    drawnFaults(
      { none: 8, lost: 3 },
      [{ kind: 'refused' }, { kind: 'reply lost' }, { kind: 'repeated' }, { kind: 'none', afterMs: 31_000 }],
      'delayed',
    ),
    { maxLength: 40, size: 'max' },
  ),
  deaths: fc.array(fc.record({ place: fc.constantFrom(...PLACES), hit: fc.integer({ min: 1, max: 3 }) }), {
    maxLength: 3,
  }),
  pauses: fc.array(fc.record({ process, atMs: time, forMs: time }), { maxLength: 2 }),
});
