/** Random histories in which a publisher reuses IDs while an operator repairs the damage. */
import fc from 'fast-check';

const MAX_EVENTS = 6;

/** Each event has its own data. Most events share an ID with another event. */
const event = fc.record({
  id: fc.constantFrom('a', 'a', 'a', 'b', 'b', ''),
  isDelayed: fc.constantFrom(false, false, true),
  failures: fc.oneof(
    fc.constant([]),
    fc.array(fc.constantFrom('permanent', 'transient'), { minLength: 1, maxLength: 2 }),
  ),
});

/** A second publish of an event is a true retry. Its `sentAt` attribute may differ. */
const publish = fc.record({
  kind: fc.constant('publish'),
  event: fc.nat(MAX_EVENTS - 1),
  sentAt: fc.constantFrom('1', '1', '2'),
  /** The consumer's subscription never gets the message. */
  isMissed: fc.constantFrom(false, false, false, false, true),
});

/** The command runs a plan at once, and the worker in the next `sweep` step. A `later` draft waits for an `apply` step. */
const draft = fc.record({
  kind: fc.constant('draft'),
  plan: fc.constantFrom('edit', 'retry', 'replay', 'replay with new IDs'),
  runBy: fc.constantFrom('command', 'worker', 'worker', 'later'),
});

const step = fc.oneof(
  { arbitrary: publish, weight: 7 },
  { arbitrary: draft, weight: 6 },
  { arbitrary: fc.record({ kind: fc.constant('apply'), draft: fc.nat(3) }), weight: 2 },
  { arbitrary: fc.record({ kind: fc.constant('sweep') }), weight: 3 },
  { arbitrary: fc.record({ kind: fc.constant('switch policy') }), weight: 1 },
);

export const schedules = fc.record({
  onConflict: fc.constantFrom('deadLetter', 'ack'),
  hasSelector: fc.boolean(),
  events: fc.array(event, { minLength: MAX_EVENTS, maxLength: MAX_EVENTS }),
  steps: fc.array(step, { maxLength: 40, size: 'max' }),
  /** Determines the order in which replays read the retained messages, and which of them come twice. */
  retentionSeed: fc.nat(),
});

export type Schedule = typeof schedules extends fc.Arbitrary<infer Value> ? Value : never;
