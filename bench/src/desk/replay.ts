/**
 * What a replay does to live messages: their time from the publish to the subscriber behind `dedup`.
 * Three kinds of period take turns: live messages alone, beside the replay, and beside as many further messages that are
 * simply published. The last shows what the function's own work on those messages costs on this machine.
 *
 * The servers, the function, the function `dead-letters` that drives the plan, and the clients that take the time have
 * a process each. Unlike in a deployment they share the machine's cores, so the benchmark also says how busy these were.
 * `--size` is the share of the default rate.
 */
import { cpus } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { type Rig, startFunction, startRig } from './rig.ts';

/** Slow deliveries come in bunches, so a p95 needs many periods. */
const ROUNDS = 8;
const PERIOD_MS = 4_000;
/** No divisor of a second, so that live messages meet every phase of a plan's round. */
const LIVE_EVERY_MS = 23;
const DEFAULT_RATE = 20;
/** Those that are done also warm the processes up. */
const DONE = 500;
/** Outlasts all rounds, and what each resume does before its round begins. */
const REPLAY_SECONDS = 60;
const ROWS = [
  ['busy cores', 'cores'],
  ['live median, ms', 'median'],
  ['live p95, ms', 'p95'],
] as const;

async function delaysOf({ publish, effects }: Rig, name: string, everyMs: number): Promise<number[]> {
  const sent: number[] = [];
  const published: Promise<unknown>[] = [];
  for (const end = performance.now() + PERIOD_MS; performance.now() < end; ) {
    const at = performance.now();
    sent.push(at);
    // A publisher that waited for the answer would send fewer messages just when they are slow.
    published.push(publish('dedup-in', `${name} ${at}`));
    await sleep(everyMs);
  }
  await Promise.all(published);
  await until(() => sent.every((at) => effects.has(`${name} ${at}`)), `the ${name} messages have arrived`);
  return sent.map((at) => (effects.get(`${name} ${at}`)?.[0] ?? NaN) - at);
}

/** `cores`: how many were busy on average, with whatever else the machine did. */
type Period = Readonly<{ delays: readonly number[]; cores: number }>;

const busyMs = (): number => cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys, 0);

async function livePeriod(rig: Rig): Promise<Period> {
  const [busyBefore, began] = [busyMs(), performance.now()];
  const delays = await delaysOf(rig, 'live', LIVE_EVERY_MS);
  return { delays, cores: (busyMs() - busyBefore) / (performance.now() - began) };
}

function summaryOf(periods: readonly Period[]) {
  const sorted = periods.flatMap(({ delays }) => delays).toSorted((one, other) => one - other);
  const at = (share: number): number => sorted[Math.floor(sorted.length * share)] ?? NaN;
  const cores = periods.reduce((sum, period) => sum + period.cores, 0) / periods.length;
  return { median: at(0.5), p95: at(0.95), cores };
}

/** Answers an hour in which the function has done some messages and missed the others. */
async function missMessages({ publish, pubsub, effects, toolkit }: Rig, missed: number) {
  const publishAll = (name: string, length: number) =>
    Promise.all(Array.from({ length }, (_, index) => publish('dedup-in', `${name} ${index}`)));
  await pubsub.topic('dedup-in').setMetadata({ messageRetentionDuration: { seconds: 86_400 } });
  await publishAll('done', DONE);
  await until(() => effects.size === DONE, 'the first messages are done');
  // A seek to the present purges the backlog, as a slip of an operator does.
  const source = pubsub.subscription('dedup-in-sub');
  await source.modifyPushConfig({});
  await publishAll('missed', missed);
  // The client's seek is exact to a second only.
  await sleep(1_100);
  const to = new Date();
  await source.seek(to);
  await source.modifyPushConfig({ pushEndpoint: toolkit.addresses.functions.dedup });
  return { from: new Date(to.getTime() - 3_600_000).toISOString(), to: to.toISOString() };
}

export async function deskReplay(print: (line: string) => void, size: number): Promise<object> {
  const rate = Math.ceil(DEFAULT_RATE * size);
  const missed = rate * REPLAY_SECONDS;
  const rig = await startRig();
  const { ask, effects } = rig;
  const port = await freePort();
  const driver = await startFunction(port);
  const sweep = () => fetch(`http://127.0.0.1:${port}/sweep`, { method: 'POST' });
  const replayed = (): number => [...effects.keys()].filter((data) => data.startsWith('missed')).length;
  const live = () => livePeriod(rig);
  try {
    const { id, counts } = await ask('replay', {
      consumer: 'dedup',
      rate,
      ...(await missMessages(rig, missed)),
    });
    await ask('plans apply', { id, reason: 'benchmark' });
    let driving = sweep();
    // A period that warms the driver up.
    await live();
    const periods = { alone: [] as Period[], replay: [] as Period[], published: [] as Period[] };
    for (let round = 1; round <= ROUNDS; round += 1) {
      const before = replayed();
      periods.replay.push(await live());
      print(`round ${round}: ${replayed() - before} replayed in ${PERIOD_MS / 1_000} s`);
      await ask('plans pause', { id });
      await driving;
      periods.alone.push(await live());
      const [beside] = await Promise.all([live(), delaysOf(rig, 'further', 1_000 / rate)]);
      periods.published.push(beside);
      await ask('plans resume', { id });
      driving = sweep();
    }
    await driving;
    const alone = summaryOf(periods.alone);
    const replay = summaryOf(periods.replay);
    const published = summaryOf(periods.published);
    print(
      `dry run: ${counts.pending} of ${DONE + missed} would run; ${replayed()} ran; ${rig.repeats()} effects twice`,
    );
    for (const [what, figure] of ROWS) {
      const against = (beside: typeof alone): string =>
        `${beside[figure].toFixed(2)} (${(beside[figure] / alone[figure]).toFixed(2)})`;
      print(
        `${what}: ${alone[figure].toFixed(2)} alone, ${against(replay)} beside the replay, ${against(published)} beside as many publishes`,
      );
    }
    const figures = { alone, replay, published, ratio: replay.p95 / alone.p95 };
    return { rate, planned: counts.pending, replayed: replayed(), repeats: rig.repeats(), ...figures };
  } finally {
    driver.kill('SIGKILL');
    await rig.close();
  }
}
