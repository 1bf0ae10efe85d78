/**
 * Compares the CPU time of `fifo` and `pipeline` on 50 keys with hand-written functions. Both sides' writes and
 * requests are counted in the measured rounds, because the ratio means nothing if the control does other work.
 */
import { alternate } from '../alternate.ts';
import { limits } from '../limits.ts';
import { meterFirestore, type MeteredFirestore, STORE_DELAY_MS } from '../metered-firestore.ts';
import { DEPLOYED_CONCURRENCY } from '../pushes.ts';
import { MANY_KEYS, onPublish, packageAndStartStack, startSubject, type Subject } from './functions.ts';

const ROUNDS = 6;
const MESSAGES = 2_000;
/** The counts vary with timing, because a stream's messages that wait together share writes and requests. */
const WORK_TOLERANCE = 0.1;

/** Each figure is per message. */
type Figures = Readonly<Record<'cpuMs' | 'reads' | 'writes' | 'calls' | 'publishes', number>>;

export async function sameWork(print: (line: string) => void, size: number): Promise<object> {
  const stack = await packageAndStartStack();
  const count = Math.ceil(MESSAGES * size);
  const { atMost, missed } = limits(print);
  const figures: Record<string, object> = {};
  print(`${DEPLOYED_CONCURRENCY} pushes in flight, ${STORE_DELAY_MS} ms a Firestore call`);
  try {
    await using firestore = await meterFirestore(stack.addresses.firestore);
    for (const { name, ...each } of MANY_KEYS) {
      const metered = { ...each, name, env: { ...each.env, FIRESTORE_EMULATOR_HOST: firestore.address } };
      await using packaged = await startSubject(metered, stack);
      await using byHand = await startSubject({ ...metered, program: 'same-work' }, stack);
      const { ours, control, ratio } = await alternate(
        Math.ceil(ROUNDS * size),
        () => measure(packaged, count, firestore),
        () => measure(byHand, count, firestore),
      );
      print(`${name}: ${describe(ours)}`);
      print(`${name}, by hand: ${describe(control)}`);
      for (const work of ['writes', 'publishes'] as const)
        atMost(`${name}, relative difference in ${work}`, Math.abs(ratio[work] - 1), WORK_TOLERANCE);
      atMost(`${name}, CPU time ÷ by hand`, ratio.cpuMs, 1.5);
      figures[name] = { ours, control, ratio };
    }
    return { size, ...figures, missed: missed() };
  } finally {
    await stack.close();
  }
}

async function measure(
  { stack, push }: Subject,
  count: number,
  firestore: MeteredFirestore,
): Promise<Figures> {
  let publishes = 0;
  const detach = onPublish(stack, () => (publishes += 1));
  const { cpuMs } = await push(count, DEPLOYED_CONCURRENCY).finally(detach);
  const { reads, writes, calls } = firestore.take(count);
  return { cpuMs, reads, writes, calls, publishes: publishes / count };
}

const describe = ({ cpuMs, reads, writes, calls, publishes }: Figures): string =>
  `${cpuMs} ms CPU, ${reads} reads and ${writes} writes in ${calls} calls, and ${publishes} Publish requests per message`;
