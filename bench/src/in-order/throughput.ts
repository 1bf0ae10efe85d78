/**
 * Measures the throughput and deliveries per message of the three ordering strategies, which alternate on the same
 * servers.
 */
import { median } from '../median.ts';
import { consume, type Consumed, type ConsumeOptions, OutOfOrder } from './consume.ts';
import type { Limits } from '../limits.ts';
import { pushed } from './receiving.ts';
import { inTurn, shuffled } from './stream.ts';
import { article, native, ours, type Way } from './strategies.ts';
import type { World } from './clients.ts';

type Print = (line: string) => void;

export type Sizes = Readonly<{
  rounds: number;
  /**
   * Message counts for the shuffled runs. The `article` baseline, which nacks early messages, runs only with the first
   * count.
   */
  shuffled: readonly number[];
  /**
   * The time limit for the `article` baseline, which nacks early messages. If it reaches the limit, its partial result
   * is used.
   */
  articleMs: number;
  /** The message count for the in-order comparison with native ordering keys. */
  inOrder: number;
  /** The message count for the in-order runs in which the handler writes a Firestore document. */
  inOrderWriting: number;
  /**
   * Selects what the throughput target is relative to. `native` uses the measured throughput of ordering keys. `bound`
   * is for slow stores, and uses the theoretical maximum for a strategy that makes two writes per message (see
   * `mostOfNative`).
   */
  judgedBy: 'native' | 'bound';
}>;

const WINDOW = 50;
const WARM_UP = 200;
const WRITES = 20;
/** One write records that a message started, and one records its result. */
const WRITES_BEFORE_ACK = 2;
const [MOST_DELIVERIES, TIMES_THE_ARTICLE, OF_BOUND, FAILS_EVERY] = [1.05, 20, 0.8, 100];

export async function throughput(
  name: string,
  world: World,
  sizes: Sizes,
  limits: Limits,
  print: Print,
): Promise<object> {
  await consume(world, ours, shuffled(WARM_UP, WINDOW));
  await consume(world, native, inTurn(WARM_UP));
  const writeMs = await writeTime(world);
  const show = (what: string, way: Way, { perSecond, deliveriesPerMessage, handled }: Consumed): void => {
    const rate = `${perSecond.toFixed(perSecond < 20 ? 1 : 0)}/s`;
    print(
      `${name}  ${what.padEnd(46)}${way.name.padEnd(9)}${rate.padStart(8)}  ${deliveriesPerMessage.toFixed(2).padStart(6)} deliveries each of ${handled}`,
    );
  };
  const beside: Record<string, object> = {};
  const found: Record<string, object> = { beside };
  const mixed: object[] = [];
  for (const [index, count] of sizes.shuffled.entries()) {
    const order = shuffled(count, WINDOW);
    const rounds: Consumed[] = [];
    for (let round = 0; round < (index === 0 ? sizes.rounds : 1); round += 1) {
      rounds.push(await consume(world, ours, order));
    }
    const mine = medianOf(rounds);
    show(`${count} shuffled`, ours, mine);
    limits.atMost(`${name}: deliveries each, ${count} shuffled`, mine.deliveriesPerMessage, MOST_DELIVERIES);
    mixed.push({ count, ...mine });
    if (index > 0) continue;
    const theirs = await consume(world, article, order, { limitMs: sizes.articleMs });
    show(`${count} shuffled`, article, theirs);
    const times = mine.perSecond / theirs.perSecond;
    limits.atLeast(`${name}: times the article's speed, ${count} shuffled`, times, TIMES_THE_ARTICLE);
    beside['article'] = { count, ...theirs, times };
  }
  found['shuffled'] = mixed;
  const writing = (world: World): ConsumeOptions => {
    const effects = world.firestore.collection('bench-effects');
    return { work: async (number) => void (await effects.doc(`effect-${number}`).set({ number })) };
  };
  const [byPush, fails] = [{ receiving: pushed }, { failEvery: FAILS_EVERY }];
  for (const [what, count, atLeast, options] of [
    ['in order, push', sizes.inOrder, 0.9, byPush],
    ['in order, push, 1 of 100 fails', sizes.inOrder, 0.5, { ...byPush, ...fails }],
    ['in order, pull', sizes.inOrder, 0.65, {}],
    ['in order, pull, 1 of 100 fails', sizes.inOrder, 0.65, fails],
    ['in order, pull, writes', sizes.inOrderWriting, 0.95, writing(world)],
    ['in order, pull, writes, 1 of 100 fails', sizes.inOrderWriting, 0.95, { ...writing(world), ...fails }],
  ] as const) {
    const [mine, theirs]: [Consumed[], Consumed[]] = [[], []];
    for (let round = 0; round < sizes.rounds; round += 1) {
      mine.push(await consume(world, ours, inTurn(count), options));
      const theirRound = await unlessOutOfOrder(consume(world, native, inTurn(count), options), print);
      if (theirRound !== undefined) theirs.push(theirRound);
    }
    show(`${count} ${what}`, ours, medianOf(mine));
    if (theirs.length < sizes.rounds) continue;
    show(`${count} ${what}`, native, medianOf(theirs));
    const ratio = median(mine.map((one, index) => one.perSecond / (theirs[index]?.perSecond ?? Number.NaN)));
    const most = mostOfNative(medianOf(mine), medianOf(theirs), WRITES_BEFORE_ACK * writeMs);
    if (sizes.judgedBy === 'native') {
      limits.atLeast(`${name}: of ordering keys' throughput, ${what}`, ratio, atLeast);
    } else {
      print(
        `       of ordering keys' throughput ${ratio.toFixed(2)}, at most ${most.toFixed(2)} with ${WRITES_BEFORE_ACK} writes of ${writeMs.toFixed(1)} ms before an acknowledgement`,
      );
      // Above 1, the servers' speed is the bottleneck and the writes are not, so the bound does not apply.
      if (most <= 1)
        limits.atLeast(`${name}: of what is possible with such writes, ${what}`, ratio / most, OF_BOUND);
    }
    found[what] = { count, ours: medianOf(mine), native: medianOf(theirs), ratio, most };
  }
  return found;
}

/** Google's Pub/Sub emulator sometimes delivers out of order after a nack. The comparison is then skipped. */
async function unlessOutOfOrder(consuming: Promise<Consumed>, print: Print): Promise<Consumed | undefined> {
  try {
    return await consuming;
  } catch (error) {
    if (!(error instanceof OutOfOrder)) throw error;
    print(`       no comparison: ordering keys did not keep the order (${error.message})`);
    return undefined;
  }
}

/** Returns the median duration of sequential writes to one document. */
async function writeTime({ firestore }: World): Promise<number> {
  const document = firestore.collection('bench-effects').doc('write-time');
  const times: number[] = [];
  for (let write = 0; write < WRITES; write += 1) {
    const begun = performance.now();
    await document.set({ write });
    times.push(performance.now() - begun);
  }
  return median(times);
}

/**
 * Returns the highest throughput that a store-backed strategy can reach, relative to Pub/Sub ordering keys. By Little's
 * law, throughput is the number of outstanding messages divided by the time that each stays outstanding. A strategy
 * that commits before it acknowledges adds at least `writeMs` to that time. The write time doubles if the strategy also
 * commits before the handler starts.
 */
export function mostOfNative(
  { outstanding }: Pick<Consumed, 'outstanding'>,
  native: Pick<Consumed, 'outstanding' | 'perSecond'>,
  writeMs: number,
): number {
  const nativeMs = (native.outstanding / native.perSecond) * 1_000;
  return ((outstanding / (nativeMs + writeMs)) * 1_000) / native.perSecond;
}

function medianOf(rounds: readonly Consumed[]): Consumed {
  const of = (key: keyof Consumed): number => median(rounds.map((one) => one[key]));
  return {
    elapsedMs: of('elapsedMs'),
    perSecond: of('perSecond'),
    deliveriesPerMessage: Math.max(...rounds.map((one) => one.deliveriesPerMessage)),
    outstanding: Math.max(...rounds.map((one) => one.outstanding)),
    handled: of('handled'),
  };
}
