/**
 * Generates random scenarios ("programs") for one schedule key. Messages and transactions create, replace and cancel
 * the schedule. Messages can be late, duplicated or reordered. The task queue can be purged, and calls can fail before
 * or after they take effect.
 */
import fc from 'fast-check';
import type { NetworkFault } from '#shared/testing/engine/faults.ts';

/**
 * One operation of a scenario. Times are milliseconds from the start, in fixed steps, so that the order of events is
 * unambiguous.
 */
export type Op =
  | Readonly<{
      kind: 'message';
      sentMs: number;
      /** The delay of each delivery after the message was sent. */
      arrivals: readonly number[];
      /** `null` cancels the schedule. */
      dueTimeMs: number | null;
    }>
  | Readonly<{ kind: 'program'; sentMs: number; dueTimeMs: number | null }>
  | Readonly<{ kind: 'purge'; sentMs: number }>;

export type Port = 'ledger' | 'queue' | 'publisher';

export type Program = Readonly<{
  ops: readonly Op[];
  /** Each fault applies to call number `call` of a port, counted from 1. */
  faults: readonly Readonly<{ port: Port; call: number; how: NetworkFault }>[];
  /** The latencies of ledger calls, used cyclically. */
  latencies: readonly number[];
}>;

const GRID_MS = 500;
const time = (seconds: number) =>
  fc.integer({ min: 0, max: (seconds * 1_000) / GRID_MS }).map((n) => n * GRID_MS);
/** Due times are offset by half a time step, so that a schedule is never due at the same moment as another event. */
const dueTime = fc.option(
  time(90).map((ms) => ms + GRID_MS / 2),
  { freq: 3, nil: null },
);

const message = fc.record({
  kind: fc.constant('message' as const),
  sentMs: time(60),
  arrivals: fc.array(fc.oneof({ weight: 4, arbitrary: time(5) }, { weight: 1, arbitrary: time(7_200) }), {
    minLength: 1,
    maxLength: 3,
  }),
  dueTimeMs: dueTime,
});
const program = fc.record({ kind: fc.constant('program' as const), sentMs: time(60), dueTimeMs: dueTime });
const purge = fc.record({ kind: fc.constant('purge' as const), sentMs: time(60) });

const fault = fc.record({
  port: fc.constantFrom<Port>('ledger', 'queue', 'publisher'),
  call: fc.integer({ min: 1, max: 12 }),
  how: fc.constantFrom<NetworkFault>({ kind: 'refused' }, { kind: 'reply lost' }),
});

const latencies = fc.array(fc.integer({ min: 0, max: 1_500 }), { minLength: 1, maxLength: 5 });

/** Scenarios without faults or latency, whose results the reference model can predict. */
export const calmPrograms: fc.Arbitrary<Program> = fc.record({
  ops: fc.array(fc.oneof({ weight: 3, arbitrary: message }, { weight: 1, arbitrary: program }), {
    minLength: 1,
    maxLength: 7,
  }),
  faults: fc.constant([]),
  latencies: fc.constant([0]),
});

export const programs: fc.Arbitrary<Program> = fc.record({
  ops: fc.array(
    fc.oneof(
      { weight: 6, arbitrary: message },
      { weight: 3, arbitrary: program },
      { weight: 2, arbitrary: purge },
    ),
    { minLength: 1, maxLength: 7 },
  ),
  faults: fc.array(fault, { maxLength: 4 }),
  latencies,
});

/** A few scattered messages, or up to 70 in quick succession. They are published in index order. */
const burstMessages = fc
  .tuple(
    fc.array(message, { minLength: 1, maxLength: 70, size: 'max' }),
    fc.constantFrom(0, 500, 1_000, 8_000, 25_000),
  )
  .map(([messages, gapMs]) =>
    messages
      .slice(0, gapMs > 0 && gapMs <= 1_000 ? undefined : 7)
      .map((op, index) => ({ ...op, sentMs: index * gapMs })),
  );

/** Scenarios for debounce. Half have no faults, because the time limits are only guaranteed without faults. */
export const bursts: fc.Arbitrary<Program> = fc
  .tuple(
    burstMessages,
    fc.array(purge, { maxLength: 1 }),
    fc.array(fault, { maxLength: 6 }),
    latencies,
    fc.boolean(),
  )
  .map(([messages, purges, faults, latenciesMs, fails]) => ({
    ops: [...messages, ...(fails ? purges : [])],
    faults: fails ? faults : [],
    latencies: latenciesMs,
  }));

/**
 * Returns an operation's send time, offset by its index so that no two events share a millisecond. Operations with
 * equal times keep their order in the scenario.
 */
export const sentAt = (op: Op, index: number): number => op.sentMs + index * 7;
export const arrivalsOf = (op: Op, index: number): readonly number[] =>
  op.kind === 'message'
    ? op.arrivals.map((afterMs, copy) => sentAt(op, index) + afterMs + copy * 2)
    : [sentAt(op, index)];
