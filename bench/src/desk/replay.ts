/**
 * What a replay does to live messages: their time from the publish to the subscriber behind `dedup`.
 * Three kinds of period take turns: live messages alone, beside the replay, and beside as many further messages that are
 * simply published. The last shows what the function's own work on those messages costs on this machine.
 *
 * The function `dead-letters` drives the plan in a process of its own, as in a deployment. `--size` is the share of
 * the default rate.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { type Rig, startFunction, startRig } from './rig.ts';

const ROUNDS = 4;
const PERIOD_MS = 4_000;
/** No divisor of a second, so that live messages meet every phase of a plan's round. */
const LIVE_EVERY_MS = 23;
const DEFAULT_RATE = 20;
/** Those that are done also warm the processes up. */
const DONE = 500;
/** Outlasts all rounds, and what each resume does before its round begins. */
const REPLAY_SECONDS = 38;

async function delaysOf({ publish, effects }: Rig, name: string, everyMs: number): Promise<number[]> {
  const sent: number[] = [];
  for (const end = performance.now() + PERIOD_MS; performance.now() < end; ) {
    const at = performance.now();
    sent.push(at);
    await Promise.all([publish('dedup-in', `${name} ${at}`), sleep(everyMs)]);
  }
  await until(() => sent.every((at) => effects.has(`${name} ${at}`)), `the ${name} messages have arrived`);
  return sent.map((at) => (effects.get(`${name} ${at}`)?.[0] ?? NaN) - at);
}

const p95 = (all: readonly number[]): number =>
  all.toSorted((one, other) => one - other)[Math.floor(all.length * 0.95)] ?? NaN;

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
  const live = () => delaysOf(rig, 'live', LIVE_EVERY_MS);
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
    const delays = { alone: [] as number[], replay: [] as number[], published: [] as number[] };
    for (let round = 1; round <= ROUNDS; round += 1) {
      const before = replayed();
      delays.replay.push(...(await live()));
      print(`round ${round}: ${replayed() - before} replayed in ${PERIOD_MS / 1_000} s`);
      await ask('plans pause', { id });
      await driving;
      delays.alone.push(...(await live()));
      const [beside] = await Promise.all([live(), delaysOf(rig, 'further', 1_000 / rate)]);
      delays.published.push(...beside);
      await ask('plans resume', { id });
      driving = sweep();
    }
    await driving;
    const [aloneMs, replayMs, publishedMs] = [p95(delays.alone), p95(delays.replay), p95(delays.published)];
    const against = (ms: number): string => `${ms.toFixed(1)} ms (${(ms / aloneMs).toFixed(2)})`;
    print(
      `dry run: ${counts.pending} of ${DONE + missed} would run; ${replayed()} ran; ${rig.repeats()} effects twice`,
    );
    print(
      `live p95: ${aloneMs.toFixed(1)} ms alone, ${against(replayMs)} beside the replay, ${against(publishedMs)} beside as many publishes`,
    );
    const figures = { aloneMs, replayMs, publishedMs, ratio: replayMs / aloneMs };
    return { rate, planned: counts.pending, replayed: replayed(), repeats: rig.repeats(), ...figures };
  } finally {
    driver.kill('SIGKILL');
    await rig.close();
  }
}
