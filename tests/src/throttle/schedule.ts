/** Random schedules for the `throttle` middleware. Times are in milliseconds. */
import fc from 'fast-check';
import type { NetworkFault } from '#shared/testing/engine/faults.ts';
import { drawnFaults } from '../engine/arbitraries.ts';
import { type Death, placesOf } from '../engine/places.ts';

export const PROCESSES = 3;
export const PLACES = placesOf(['take', 'create task', 'handler']);
/** A start is late by the time that the store's reply takes, so it can fall into the next period. */
export const SLOW_REPLY_MS = 700;

type Trouble = Readonly<{
  /** The faults of the first calls to the store and the queue. */
  faults: readonly (NetworkFault | undefined)[];
  deaths: readonly Death<string>[];
  outages: readonly Readonly<{ part: 'store' | 'queue' | 'republisher'; atMs: number; forMs: number }>[];
  /** How far each process's wall clock is ahead. */
  clockErrorsMs: readonly number[];
  /** Whether each of the first handler calls fails. */
  failures: readonly boolean[];
  /** Whether each of the first acknowledgments is lost, so that Pub/Sub redelivers the message. */
  lostAcks: readonly boolean[];
}>;

export type Schedule = Readonly<{
  /** Starts per minute. */
  limit: number;
  burst: number;
  expiresAfterMs: number | undefined;
  /** Each flood publishes its messages at once, and each message `copies` times. */
  floods: readonly Readonly<{ key: string; messages: number; copies: number; atMs: number }>[];
  /** Undefined if nothing goes wrong. */
  trouble: Trouble | undefined;
}>;

const time = fc.oneof(fc.nat(3), fc.nat(180_000));

const trouble: fc.Arbitrary<Trouble> = fc.record({
  faults: fc.array(
    drawnFaults(
      { none: 8, lost: 3 },
      [
        { kind: 'refused' },
        { kind: 'reply lost' },
        { kind: 'repeated' },
        { kind: 'none', afterMs: SLOW_REPLY_MS },
      ],
      'delayed',
    ),
    { maxLength: 60, size: 'max' },
  ),
  deaths: fc.array(fc.record({ place: fc.constantFrom(...PLACES), hit: fc.integer({ min: 1, max: 8 }) }), {
    maxLength: 3,
  }),
  outages: fc.array(
    fc.record({ part: fc.constantFrom('store', 'queue', 'republisher'), atMs: time, forMs: time }),
    { maxLength: 2 },
  ),
  clockErrorsMs: fc.array(fc.oneof(fc.constant(0), fc.integer({ min: -600_000, max: 600_000 })), {
    minLength: PROCESSES,
    maxLength: PROCESSES,
  }),
  failures: fc.array(fc.boolean(), { maxLength: 6 }),
  lostAcks: fc.array(fc.boolean(), { maxLength: 20 }),
});

export const schedules: fc.Arbitrary<Schedule> = fc.record({
  limit: fc.constantFrom(1, 7, 20, 100),
  burst: fc.constantFrom(1, 1, 2, 5),
  expiresAfterMs: fc.constantFrom(undefined, undefined, 60_000),
  floods: fc.array(
    fc.record({
      key: fc.constantFrom('a', 'a', 'b'),
      messages: fc.integer({ min: 1, max: 12 }),
      copies: fc.constantFrom(1, 1, 2),
      atMs: time,
    }),
    { minLength: 1, maxLength: 3 },
  ),
  trouble: fc.option(trouble, { nil: undefined, freq: 5 }),
});
