import assert from 'node:assert/strict';
import { test } from 'node:test';
import { until } from '../../until.ts';
import { startToolkit } from './toolkit.ts';

test('the log names each disconnection of a function once, also after the advised reset', async (t) => {
  const hints: string[] = [];
  const log = (line: string) =>
    void hints.push(...(line.match(/\w+ no longer reads [\w-]+(?=.*\/reset)/) ?? []));
  const stack = await startToolkit({ keepDeadLetters: true, log });
  t.after(() => stack.close());
  const { pubsub, project, control } = stack.addresses;
  const recreate = async (topic: string) => {
    const { length } = hints;
    for (const method of ['DELETE', 'PUT'])
      assert.ok((await fetch(`http://${pubsub}/v1/projects/${project}/topics/${topic}`, { method })).ok);
    await until(() => hints.length > length, `the hint for ${topic}`);
  };
  await recreate('dedup-in');
  await recreate('fifo-in');
  assert.ok((await fetch(`${control}/reset`, { method: 'POST' })).ok);
  await recreate('delay-return');
  await recreate('dedup-in');
  assert.deepEqual(hints, [
    'dedup no longer reads dedup-in',
    'fifo no longer reads fifo-in',
    'delay no longer reads delay-return',
    'dedup no longer reads dedup-in',
  ]);
});
