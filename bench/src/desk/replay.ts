/**
 * Measures how a replay affects the latency of live messages, from publish to arrival at the subscriber downstream of
 * `dedup`. The benchmark alternates between three loads: live messages only, live messages with the replay, and live
 * messages with as many extra publishes as the replay sends. The third load shows the cost of the extra messages
 * themselves on this machine.
 *
 * The servers, `dedup`, the `dead-letters` function that runs the replay, and the measuring clients run in separate
 * processes. They share the machine's cores, unlike in a deployment, so the benchmark also reports CPU load. `--size`
 * scales the default replay rate.
 */
import { cpus } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { type Rig, startFunction, startRig } from './setup.ts';

/**
 * The number of times that each load is measured. Slow deliveries occur in bursts, so a stable p95 needs many rounds.
 */
const ROUNDS = 8;
const PERIOD_MS = 4_000;
/**
 * The interval between live messages. It does not divide a second evenly, so the messages do not stay in step with the
 * replay's batches.
 */
const LIVE_EVERY_MS = 23;
const DEFAULT_RATE = 20;
/** The number of messages that are processed before the replay. They also warm up the processes. */
const DONE = 500;
/**
 * The replay has enough messages for this many seconds. It must not finish before the last round, even though it also
 * progresses between being resumed and being measured.
 */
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
    // The publish is not awaited, because that would lower the send rate exactly when responses are slow.
    published.push(publish('dedup-in', `${name} ${at}`));
    await sleep(everyMs);
  }
  await Promise.all(published);
  await until(() => sent.every((at) => effects.has(`${name} ${at}`)), `the ${name} messages have arrived`);
  return sent.map((at) => (effects.get(`${name} ${at}`)?.[0] ?? NaN) - at);
}

/** `cores` is the average number of busy cores, including unrelated load on the machine. */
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

/**
 * Lets `dedup` process `DONE` messages, then publishes `missed` more and purges them before delivery. Returns a
 * one-hour time range that contains all these messages.
 */
async function missMessages({ publish, pubsub, effects, toolkit }: Rig, missed: number) {
  const publishAll = (name: string, length: number) =>
    Promise.all(Array.from({ length }, (_, index) => publish('dedup-in', `${name} ${index}`)));
  await pubsub.topic('dedup-in').setMetadata({ messageRetentionDuration: { seconds: 86_400 } });
  await publishAll('done', DONE);
  await until(() => effects.size === DONE, 'the first messages are done');
  // Seeking to the present purges the backlog, which simulates an operator's mistake.
  const source = pubsub.subscription('dedup-in-sub');
  await source.modifyPushConfig({});
  await publishAll('missed', missed);
  // The client's seek has a precision of only one second.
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
    // This unrecorded measurement warms up the process that runs the replay.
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
