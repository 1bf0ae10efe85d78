/** Compares the latency of one in-order message at a time with the previous release's. The two take turns. */
import { PREVIOUS } from '../../../tests/src/support/release-table.ts';
import { alternate } from '../alternate.ts';
import { limits } from '../limits.ts';
import { median } from '../median.ts';
import { STORE_DELAY_MS } from '../metered-firestore.ts';
import { packageFunctions } from '../package-functions.ts';
import { MANY_KEYS, startLocalStack, startSubject, type Subject } from './functions.ts';

const ROUNDS = 8;
/** Each of a round's 50 streams receives two messages, so half of the messages find an existing stream. */
const MESSAGES_PER_ROUND = 100;
const WARM_UP = 1_000;
const MAX_RATIO = 1.05;
const DELAY_RULE = { service: 'firestore', method: '*', action: { type: 'delay', ms: STORE_DELAY_MS } };

export async function loneMessage(print: (line: string) => void, size: number): Promise<object> {
  const folders = await packageFunctions();
  await using resources = new AsyncDisposableStack();
  const stack = resources.adopt(await startLocalStack(), (each) => each.close());
  const { atMost, missed } = limits(print);
  const measure = async ({ push }: Subject): Promise<Record<'p50Ms' | 'cpuMs', number>> => {
    const { latenciesMs, cpuMs } = await push(Math.ceil(MESSAGES_PER_ROUND * size), 1);
    return { p50Ms: median(latenciesMs), cpuMs };
  };
  const rows = [];
  for (const each of MANY_KEYS) {
    await using current = await startSubject({ ...each, folder: folders.current }, stack);
    await using released = await startSubject({ ...each, folder: folders.released }, stack);
    stack.faults.set({ rules: [] });
    for (const { push } of [current, released]) await push(Math.ceil(WARM_UP * size), 20);
    stack.faults.set({ rules: [DELAY_RULE] });
    const { ours, control, ratio } = await alternate(
      ROUNDS,
      () => measure(current),
      () => measure(released),
    );
    print(`${each.target}: p50 ${ours.p50Ms} ms, and ${control.p50Ms} with ${PREVIOUS.version}`);
    print(`${each.target}: ${ours.cpuMs} CPU ms, and ${control.cpuMs} with ${PREVIOUS.version}`);
    atMost(`p50 of ${each.target} ÷ ${PREVIOUS.version}`, ratio.p50Ms, MAX_RATIO);
    rows.push({ name: each.target, ours, control, ratio });
  }
  if (missed().length > 0) process.exitCode = 1;
  return { rows, missed: missed() };
}
