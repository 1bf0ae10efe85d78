/**
 * Benchmarks a flood of dead letters. It publishes 4,000 dead letters with three causes in 40 s, and the `dead-letters`
 * function stores them in a separate process. The function's sweep then relaunches the largest group at 50 messages per
 * second. The benchmark kills the function when the relaunch is 30 % complete.
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { type Rig, startFunction, startRig } from './setup.ts';

type Groups = Readonly<{ groups: readonly Readonly<{ group: string; count: number }>[] }>;
const CAUSES = ['no customer', 'no price for article', 'no customer', 'timeout of order'];
const PER_SECOND = 100;
const PATIENCE_SECONDS = 600;

async function flood({ publish, ask }: Rig, seconds: number) {
  for (let second = 0; second < seconds; second += 1) {
    const numbers = Array.from({ length: PER_SECOND }, (_, index) => second * PER_SECOND + index);
    await sleep(1_000);
    await Promise.all(
      numbers.map((one) =>
        publish('dead-letters', `${one}`, { deadLetterError: `${CAUSES[one % 4]} ${one}` }),
      ),
    );
  }
  const publishedAt = performance.now();
  let groups: Groups['groups'] = [];
  const isWhole = async (): Promise<boolean> => {
    await sleep(250);
    ({ groups } = await ask<Groups>('dead-letters groups'));
    return groups.reduce((sum, { count }) => sum + count, 0) === seconds * PER_SECOND;
  };
  await until(isWhole, () => 'all dead letters are counted');
  return { groups, countedAfterMs: Math.round(performance.now() - publishedAt) };
}

export async function deskFlood(print: (line: string) => void, size: number): Promise<object> {
  const rig = await startRig();
  const { ask, effects } = rig;
  const port = await freePort();
  let child = await startFunction(port);
  const sweepUntil = async (isOver: () => Promise<boolean>): Promise<void> => {
    for (let tenth = 0; !(await isOver()); tenth += 1) {
      if (tenth > PATIENCE_SECONDS * 10) throw new Error('the plan does not go on');
      if (tenth % 20 === 0)
        fetch(`http://127.0.0.1:${port}/sweep`, { method: 'POST' }).catch(() => undefined);
      await sleep(100);
    }
  };
  try {
    await rig.pubsub
      .subscription('dead-letters-desk')
      .modifyPushConfig({ pushEndpoint: `http://127.0.0.1:${port}/dedup` });
    const { groups, countedAfterMs } = await flood(rig, Math.ceil(40 * size));
    const counts = groups.map(({ count }) => count);
    print(`groups of ${counts.join(', ')}, counted ${countedAfterMs} ms after the last publish`);

    const { id, counts: planned } = await ask('dead-letters relaunch', { group: groups[0]?.group, rate: 50 });
    await ask('plans apply', { id, reason: 'benchmark' });
    await sweepUntil(async () => effects.size >= planned.pending * 0.3);
    child.kill('SIGKILL');
    await once(child, 'exit');
    print(
      `killed after ${effects.size} effects, at ${JSON.stringify((await ask('plans show', { id })).counts)}`,
    );
    child = await startFunction(port);
    await sweepUntil(async () => (await ask('plans show', { id })).state !== 'running');
    await until(
      () => effects.size >= planned.pending,
      () => `every effect has happened; ${effects.size} have`,
    );
    const { records } = await ask<{ records: { outcome: string }[] }>('audit', { target: id });
    const audit = records.map(({ outcome }) => outcome);
    print(
      `${effects.size} effects of ${planned.pending}, ${rig.repeats()} of them twice; audit: ${audit.join('; ')}`,
    );
    return {
      counts,
      countedAfterMs,
      planned: planned.pending,
      effects: effects.size,
      repeats: rig.repeats(),
      audit,
    };
  } finally {
    child.kill('SIGKILL');
    await rig.close();
  }
}
