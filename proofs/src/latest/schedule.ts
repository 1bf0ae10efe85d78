/** Random schedules for newest wins. Times are milliseconds. */
import fc from 'fast-check';
import { drawnFaults } from '../engine/arbitraries.ts';
import { placesOf } from '../engine/places.ts';

export const PROCESSES = 3;
export const PLACES = placesOf(['read', 'write running', 'renew', 'write done', 'write failed', 'handler']);

const time = fc.oneof(fc.integer({ min: 0, max: 3 }), fc.integer({ min: 0, max: 60_000 }));
const process = fc.nat(PROCESSES - 1);

/** Two deliveries with the same key and version are duplicates. */
const delivery = fc.record({
  key: fc.constantFrom('a', 'a', 'a', 'b'),
  version: fc.integer({ min: 1, max: 6 }),
  atMs: time,
  process,
});

export const schedules = fc.record({
  format: fc.constantFrom('integer', 'time'),
  deliveries: fc.array(delivery, { minLength: 2, maxLength: 10 }),
  /** The first handler runs. Later runs succeed at once. */
  runs: fc.array(fc.record({ takesMs: time, fails: fc.boolean() }), { maxLength: 8 }),
  /** The faults of the first store calls. */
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

export type Schedule = typeof schedules extends fc.Arbitrary<infer Drawn> ? Drawn : never;
