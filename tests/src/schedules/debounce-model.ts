/**
 * Runs a random scenario through the debounce middleware and checks what was published. Messages are named `W0`, `W1`
 * and so on, and a higher number means a newer message.
 */
import type { Message } from '#shared/core/message.ts';
import { arrivalsOf, type Program } from './programs.ts';
import { runProgram, type Way } from './run-program.ts';

export type Invariant =
  | 'the final message is delivered'
  | 'maxWait holds'
  | 'a late older message never wins'
  | 'only a newer message extends the window'
  | 'a burst lasts until its key is quiet or maxWait is over'
  | 'once while nothing fails';

const WAIT_MS = 10_000;
const MAX_WAIT_MS = 30_000;
/** How late a publish may be. It can follow its due time by at most three ledger calls of 1.5 s each. */
const SLACK_MS = 4_500;

/** Makes publish times a day old, as in a backlog, and rounds them down to two seconds so that many are equal. */
const fromBacklog = (message: Message): Message => ({
  ...message,
  publishTime: new Date(Math.floor(message.publishTime.getTime() / 2_000) * 2_000 - 86_400_000),
});

export async function debounceViolations(way: Way, program: Program): Promise<readonly Invariant[]> {
  const debounce = { wait: `${WAIT_MS}ms`, maxWait: `${MAX_WAIT_MS}ms` } as const;
  const history = await runProgram({ debounce, received: fromBacklog, ...way }, program);
  const { ops, faults } = program;
  const isCalm = faults.length === 0 && ops.every(({ kind }) => kind === 'message');
  const arrivals = ops.map((op, index) => Math.min(...arrivalsOf(op, index)));
  const answers = history.writes.map(({ answeredMs = Infinity }) => answeredMs);
  const publishes = history.publishes.map(({ name, atMs }) => ({ index: Number(name.slice(1)), atMs }));
  const found = new Set<Invariant>();

  if (!publishes.some(({ index }) => index === answers.length - 1))
    found.add('the final message is delivered');
  for (const { index } of publishes) {
    const newerAnsweredMs = Math.min(...answers.slice(index + 1));
    if (newerAnsweredMs < Number(arrivals[index])) found.add('a late older message never wins');
  }
  if (!isCalm) return [...found];

  for (const [index, answeredMs] of answers.entries()) {
    const limitMs = answeredMs + MAX_WAIT_MS + SLACK_MS;
    if (!publishes.some((publish) => publish.index >= index && publish.atMs <= limitMs))
      found.add('maxWait holds');
  }
  let previous = -1;
  for (const { index, atMs } of publishes) {
    if (index === previous) found.add('once while nothing fails');
    if (atMs > Number(answers[index]) + WAIT_MS + SLACK_MS)
      found.add('only a newer message extends the window');
    const startMs = Math.min(...arrivals.slice(previous + 1, index + 1));
    if (atMs < Math.min(Number(arrivals[index]) + WAIT_MS, startMs + MAX_WAIT_MS)) {
      found.add('a burst lasts until its key is quiet or maxWait is over');
    }
    previous = index;
  }
  return [...found];
}
