import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runStream } from './one-stream.ts';

for (const program of ['fifo', 'pipeline', 'inOrder', 'inOrder and once'] as const) {
  test(`${program}: four modeled instances keep up with a quiet stream, once and in order`, async () => {
    const load = { program, offeredPerSecond: 5, bytes: 20 };
    const result = await runStream(load, { instances: 4, seed: 1, seconds: 15 });
    assert.deepEqual(result, { perSecond: 5, repeats: 0, deadLetters: 0, outOfOrder: 0 });
  });
}
