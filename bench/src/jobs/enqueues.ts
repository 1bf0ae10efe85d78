/**
 * Measures how fast jobs are enqueued. It compares commits with and without a notification to workers, and batches with
 * single jobs.
 */
import { jobs, type NewJob } from 'pubsub-guarantees/jobs';
import { median } from '../median.ts';
import { inLanes } from '../messages.ts';
import { type Ground, perSecond, type Print, rounded, timed } from './postgres-setup.ts';

const ROUNDS = 5;
const CONNECTIONS = 16;
const BATCH = 1_000;

export async function enqueues(
  ground: Ground,
  print: Print,
  commits: number,
): Promise<Readonly<{ waking: number; batched: number }>> {
  const queue = jobs(await ground.store('enqueued'));
  const listOf = (length: number): NewJob[] =>
    Array.from({ length }, (_, n) => ({ role: 'r', kind: 'k', payload: { n } }));
  const singly = async (count: number, lanes: number, wakes: boolean): Promise<number> => {
    const submit = async (job: NewJob): Promise<void> => {
      await queue.submit([job]);
      if (wakes) void queue.wake('r');
    };
    return perSecond(count, await timed(() => inLanes(listOf(count), lanes, () => submit)));
  };
  const compared = async (
    what: string,
    one: () => Promise<number>,
    other: () => Promise<number>,
  ): Promise<number> => {
    const rounds: (readonly [number, number])[] = [];
    while (rounds.length < ROUNDS) rounds.push([await one(), await other()]);
    print(
      `  ${what}: ${median(rounds.map(([first]) => first))} and ${median(rounds.map(([, second]) => second))} jobs a second`,
    );
    return rounded(median(rounds.map(([first, second]) => first / second)));
  };
  const waking = await compared(
    `${CONNECTIONS} connections, with wake-ups and without`,
    () => singly(commits, CONNECTIONS, true),
    () => singly(commits, CONNECTIONS, false),
  );
  const batched = await compared(
    `one connection, in batches of ${BATCH} and one by one`,
    async () => perSecond(BATCH, await timed(() => queue.submit(listOf(BATCH)))),
    () => singly(Math.ceil(commits / 10), 1, false),
  );
  return { waking, batched };
}
