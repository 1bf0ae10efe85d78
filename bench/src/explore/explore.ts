/**
 * Measures the test kit with a five-step handler: 1,000 runs in memory and 100 on the local stack. The first in-memory
 * result includes V8's compilation time, as the first test in a file does.
 */
import { type Explored, effect, explore } from 'pubsub-guarantees/testing';
import { exploreOnStack } from 'pubsub-guarantees/testing/stack';
import { startStack } from 'pubsub-guarantees-emulator';
import { type Keyed, sell } from './shop.ts';

const keyed = effect<Keyed>({ idempotentBy: (key) => key });
const common = { effects: { card: keyed, mail: keyed }, print: () => {} };
const orders = (count: number) => Array.from({ length: count }, (_, order) => ({ data: { order } }));

export async function exploreBench(print: (line: string) => void): Promise<object> {
  const timed = async (title: string, work: () => Promise<Explored>) => {
    const startedMs = performance.now();
    const { runs } = await work();
    const milliseconds = Math.round(performance.now() - startedMs);
    print(`${title.padEnd(24)} ${String(runs).padStart(5)} runs ${String(milliseconds).padStart(6)} ms`);
    return { runs, milliseconds };
  };
  const inMemory = () =>
    explore({ ...common, stage: 'once', handler: sell, messages: orders(1), depth: 2, runs: 1_000 });
  const memoryFirst = await timed('memory, first time', inMemory);
  const memoryAgain = await timed('memory, second time', inMemory);
  const stack = await startStack();
  // On the local stack, the test kit can inject 19 different single faults per message, so six messages are enough for
  // 100 runs.
  const module = new URL('service.ts', import.meta.url);
  const onStack = await timed('local stack', () =>
    exploreOnStack(stack, { ...common, module, messages: orders(6), runs: 100 }),
  );
  await stack.close();
  return { memoryFirst, memoryAgain, onStack };
}
