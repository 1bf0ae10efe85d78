/**
 * Random programs that change schedules. Each change reaches the consumer and Desk's worker independently: at once, late,
 * twice or never. Times are minutes from the start. Due times lie on a coarse grid, so that they often coincide.
 */
import fc from 'fast-check';

export const MINUTE_MS = 60_000;
/** No recurring schedule runs longer, so that a program can also cover the weeks until its notices expire. */
export const LAST_MINUTE = 240;
export const KEYS = ['a', 'b'] as const;

type Request =
  | Readonly<{ kind: 'set'; due: number }>
  | Readonly<{ kind: 'cancel' }>
  | Readonly<{ kind: 'repeat'; every: number; start: number | undefined; end: number }>;

/** The worker can recognize each of these flaws, except `unforeseen`, which only the consumer's own code rejects. */
type Flaw = 'oversized' | 'invalid' | 'misspelled' | 'unforeseen';

export type Change = Readonly<{
  key: string;
  minute: number;
  request: Request;
  flaw: Flaw | undefined;
  /** How long before the publish the change was committed. It is negative if the publisher's clock is fast. */
  stampAge: number | undefined;
  /** The lag of each delivery. Without any, Pub/Sub gives the change up, and it stays a dead letter. */
  consumerLags: readonly number[];
  workerLags: readonly number[];
  deadLetterLag: number;
}>;

export type DeskAction = Readonly<{
  key: string;
  minute: number;
  kind: 'move' | 'deliver' | 'cancel';
  /** A move's new due time, in minutes after the action. */
  after: number;
}>;

export type Program = Readonly<{ changes: readonly Change[]; actions: readonly DeskAction[] }>;

/** Repeat a value to make it more likely. */
const oneOf = fc.constantFrom;
const onGrid = (min: number, max: number) => fc.integer({ min: min / 20, max: max / 20 }).map((n) => n * 20);
const keys = oneOf(KEYS[0], KEYS[0], KEYS[0], KEYS[0], KEYS[1]);
const minutes = fc.noBias(fc.nat(70));
const lags = fc.noBias(fc.oneof(fc.constant(0), fc.nat(100)));

const sets = fc.record({ kind: fc.constant('set' as const), due: onGrid(20, 100) });
const repeats = fc.record({
  kind: fc.constant('repeat' as const),
  every: oneOf(20, 20, 30),
  start: fc.option(onGrid(0, 100), { nil: undefined, freq: 2 }),
  end: fc.oneof(fc.constant(LAST_MINUTE), onGrid(20, 100)),
});
const cancels = fc.constant({ kind: 'cancel' as const });
/** Most races need several changes of one kind. */
const REQUEST_MIXES: readonly fc.Arbitrary<Request>[] = [
  fc.oneof(sets, sets, sets, cancels),
  fc.oneof(repeats, repeats, repeats, cancels),
  fc.oneof(sets, repeats, cancels),
];

const deliveries = (lag: fc.Arbitrary<number>) =>
  fc.oneof(
    { weight: 6, arbitrary: fc.tuple(lag) },
    { weight: 2, arbitrary: fc.tuple(lag, lags) },
    { weight: 1, arbitrary: fc.constant([]) },
  );

const changesOf = (requests: fc.Arbitrary<Request>) =>
  fc
    .record({
      key: keys,
      minute: minutes,
      request: requests,
      flaw: fc.oneof(
        { weight: 3, arbitrary: fc.constant(undefined) },
        oneOf<Flaw[]>('oversized', 'oversized', 'invalid', 'misspelled', 'unforeseen', 'unforeseen'),
      ),
      stampAge: oneOf(undefined, undefined, undefined, 0, 5, 25, -15),
      consumerLags: deliveries(lags),
      workerLags: deliveries(fc.oneof(fc.constant(0), lags)),
      deadLetterLag: lags,
    })
    .map((change): Change => {
      const { flaw, request, consumerLags } = change;
      // Only the consumer can tell that it rejects such a change.
      if (flaw === 'unforeseen' && consumerLags.length === 0) return { ...change, consumerLags: [100] };
      // The manual requires a series to start before its end.
      return request.kind === 'repeat' && (request.start ?? 0) > request.end
        ? { ...change, request: { ...request, end: LAST_MINUTE } }
        : change;
    });

const actions = fc.record({
  key: keys,
  minute: minutes,
  kind: oneOf('move', 'deliver', 'cancel'),
  after: oneOf(5, 25, 60),
});

export const noticePrograms: fc.Arbitrary<Program> = fc.noBias(
  fc.record({
    changes: fc.oneof(
      ...REQUEST_MIXES.map((mix) => fc.array(changesOf(mix), { minLength: 2, maxLength: 6 })),
    ),
    actions: fc.oneof(fc.constant([]), fc.array(actions, { minLength: 1, maxLength: 2 })),
  }),
);

/**
 * Each kind of event has its own part of a minute, so that no two events race. A task is due at the start, then come the
 * changes in the order of the list, then Desk's actions, and then the sweep.
 */
export const publishMsOf = ({ minute }: Change, index: number): number =>
  minute * MINUTE_MS + 10_000 + index * 1_000;
export const deliveryMsOf = (sentMs: number, lag: number): number => sentMs + lag * MINUTE_MS + 100;
export const actionMsOf = ({ minute }: DeskAction, index: number): number =>
  minute * MINUTE_MS + 30_000 + index * 5_000;
export const SWEEP_OFFSET_MS = 50_000;

/** A large message that does not recur is valid, because it is stored as a payload. */
export const isValid = ({ flaw, request }: Change): boolean =>
  flaw === undefined || (flaw === 'oversized' && request.kind !== 'repeat');
