import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startDevStack } from '../../../../emulator/src/commands/dev/stack.ts';
import { load } from '../../../src/config/config-fixture.ts';
import { readPlan } from '../plans.ts';

test("the local stack's queues retry as those of a deployment do", async (t) => {
  const stack = await startDevStack(
    load('functions: { all: { kind: pipeline, from: all-in, to: all-out } }'),
    { portBase: 0 },
  );
  t.after(stack.close);
  const { resources } = await readPlan('complete');
  for (const [id, address] of [
    ['delay', 'module.queues.google_cloud_tasks_queue.queues["delay-a"]'],
    ['wake', 'module.wake_queue.google_cloud_tasks_queue.queue'],
  ]) {
    const { retry } = stack.looks.tasks.queues().find(({ name }) => name.endsWith(`/${id}`));
    const local = {
      max_attempts: retry.maxAttempts,
      min_backoff: `${retry.minBackoffMs / 1_000}s`,
      max_backoff: `${retry.maxBackoffMs / 1_000}s`,
      max_doublings: retry.maxDoublings,
    };
    assert.deepEqual([local], resources.find((each) => each.address === address).values.retry_config);
  }
});
