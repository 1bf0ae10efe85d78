/** Measures the memory that survives a garbage collection. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** Returns the memory in use after pending promises have settled and garbage has been collected. */
export async function liveMemory(): Promise<NodeJS.MemoryUsage> {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  // A buffer's bytes are freed by the collection after the one that finds it unreachable.
  for (let round = 0; round < 2; round += 1) {
    await new Promise(setImmediate);
    collect();
  }
  return process.memoryUsage();
}
