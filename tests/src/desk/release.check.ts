/** This tree's command drafts and applies plans for a deployment of the previous release. It needs the Git history. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { progressOf } from '#shared/desk/plans/plan.ts';
import { PREVIOUS } from '../support/release-table.ts';
import { checkOutRelease } from '../support/releases.ts';
import { applyForWorker } from './command.ts';
import { checkLateCopies } from './late-copies.ts';
import { draftScenario, KINDS } from './plan-scenarios.ts';

const root = checkOutRelease(PREVIOUS.commit, ['shared/src', 'shared/package.json']);
const { deskWorld } = await import(join(root, 'shared/src/fixtures/desk-world.ts'));

for (const kind of KINDS) {
  test(`the previous release's worker finishes and shows a plan of "${kind}"`, async () => {
    const world = deskWorld();
    const { id, observe, expected } = await draftScenario(world, kind);
    assert.equal(
      progressOf(await applyForWorker(world, id)),
      '1 pending',
      'the command must leave the work to the worker',
    );
    const plan = await world.finish(id);
    assert.deepEqual([plan.state, progressOf(plan)], ['done', '1 done']);
    assert.deepEqual(await observe(), expected);
  });
}

test('a late copy changes no dead letter that the previous release has stored or erased', async (t) => {
  const importDesk = (path: string) => import(join(root, 'shared/src/desk', path));
  const modules = await Promise.all(['index.ts', 'firestore.ts', 'actions/plan-engine.ts'].map(importDesk));
  await checkLateCopies(t, Object.assign({}, ...modules));
});
