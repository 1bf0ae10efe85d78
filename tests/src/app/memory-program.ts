/**
 * Subscribes to the subscribers in its arguments. It prints `done NAME` for each handled message, and its live bytes
 * for each line on standard input. A message with the attribute `wait` runs until the next measurement has ended.
 */
import { createInterface } from 'node:readline';
import { getHeapSpaceStatistics } from 'node:v8';
import { guarantees } from 'pubsub-guarantees/app';
import { liveMemory } from '../support/garbage.ts';

const app = guarantees();
const failedKeys = new Set<string | undefined>();
let measurement = Promise.withResolvers<void>();

for (const name of process.argv.slice(2)) {
  app.subscribe(name, async ({ attributes }) => {
    if (attributes['failOnce'] !== undefined && !failedKeys.has(attributes['failOnce'])) {
      failedKeys.add(attributes['failOnce']);
      throw new Error('The first attempt fails.');
    }
    process.stdout.write(`done ${name}\n`);
    if (attributes['wait'] !== undefined) await measurement.promise;
  });
}

for await (const _ of createInterface({ input: process.stdin })) {
  const { external } = await liveMemory();
  // Buffers are external, and long strings are large objects. The rest of the heap grows with the compiled code.
  const largeObjects = getHeapSpaceStatistics().find((space) => space.space_name === 'large_object_space');
  process.stdout.write(`bytes ${external + (largeObjects?.space_used_size ?? Number.NaN)}\n`);
  measurement.resolve();
  measurement = Promise.withResolvers();
}
