/** Under `ack`, a retried dead letter is dropped if another event takes its `dedupId` after the retry was sent. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { command } from '../command.ts';
import { dataOf, deploy, hasWork, THIS_TREE } from './deployment.ts';

/** Order 1 has the ID `a`, and is a dead letter. */
async function afterFailure() {
  const deployment = deploy(THIS_TREE, { onConflict: 'ack', hasSelector: false });
  deployment.failures.set(dataOf('a', 1), ['permanent']);
  await deployment.publish('a', 1);
  return deployment;
}

test('a replay with new IDs sends a dead letter whose retry was dropped', async () => {
  const { world, failures, publish, drafts, run } = await afterFailure();
  failures.set(dataOf('a', 1), ['transient']);
  const { id } = await drafts.retry();
  await command(world, 'plans apply', { id, reason: 'fixed' });
  await publish('a', 2);
  await world.finish(id);
  assert.deepEqual([world.effects, await world.list()], [[dataOf('a', 2)], []]);

  await run(await drafts.replay({ newDedupIds: true }));
  assert.deepEqual(world.effects, [dataOf('a', 2), dataOf('a', 1)]);
});

for (const [subject, action, input] of [
  ['was retried under an ID that an operator chose', 'dead-letters edit', { set: 'dedupId=by-hand' }],
  ['was discarded', 'dead-letters discard', {}],
] as const)
  test(`a replay with new IDs does not send a dead letter that ${subject}`, async () => {
    const { world, publish, drafts, run } = await afterFailure();
    await publish('a', 2);
    await world.run(action, { ids: (await world.list())[0]?.id, ...input });
    await run(await drafts.retry());
    assert.equal(hasWork(await drafts.replay({ newDedupIds: true })), false);
  });
