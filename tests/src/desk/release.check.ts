/** This tree's command drafts and applies plans for a deployment of 0.14.0. It needs the Git history. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { sweepPlans } from '#shared/desk/actions/plan-engine.ts';
import { progressOf } from '#shared/desk/plans/plan.ts';
import { commitOf } from '../support/release-table.ts';
import { checkOutRelease } from '../support/releases.ts';
import { applyForWorker } from './command.ts';
import { draftScenario, readStoredInput, RELEASED_KINDS } from './plan-scenarios.ts';
import {
  dataOf,
  deploy,
  type Deployed,
  hasWork,
  type OnConflict,
  THIS_TREE,
} from './reused-ids/deployment.ts';

const root = checkOutRelease(commitOf('0.14.0'), ['shared/src', 'shared/package.json']);
const load = (file: string) => import(join(root, 'shared/src', file)) as Promise<Deployed>;

/** Its `deskWorld` has the functions, the `sweepPlans` and the `plans show` of 0.14.0. */
const RELEASED: Deployed = {
  deskWorld: (await load('fixtures/desk-world.ts')).deskWorld,
  guarded: (await load('guarded.ts')).guarded,
  dedup: (await load('dedup/dedup.ts')).dedup,
  delay: (await load('delay/delay.ts')).delay,
  select: (await load('policies/select.ts')).select,
  republish: (await load('delay/republish.ts')).republish,
};

for (const kind of RELEASED_KINDS) {
  test(`the worker of 0.14.0 finishes and shows a plan of "${kind}"`, async () => {
    const world = RELEASED.deskWorld();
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

  test(`a plan of "${kind}" stores the same input as in 0.14.0`, async () => {
    const world = RELEASED.deskWorld();
    const { id, input } = await draftScenario(world, kind);
    const releasedDraft = await world.ask(kind, input);
    assert.deepEqual(await readStoredInput(world, id), await readStoredInput(world, releasedDraft.id));
  });
}

/** The orders 1, 2 and 2 are published with `id`. The first policy applies then, and the second during the repair. */
const SITUATIONS = {
  'empty IDs with equal data': { id: '', policies: ['deadLetter', 'deadLetter'], expected: [1, 2, 2] },
  'dead-lettered conflicts': { id: 'a', policies: ['deadLetter', 'deadLetter'], expected: [1, 2] },
  'conflicts from before ack': { id: 'a', policies: ['deadLetter', 'ack'], expected: [1, 2] },
  'acknowledged conflicts': { id: 'a', policies: ['ack', 'ack'], expected: [1, 2] },
} satisfies Record<string, { id: string; policies: readonly [OnConflict, OnConflict]; expected: number[] }>;

const MIXED_DEPLOYMENTS = {
  'worker and function': RELEASED,
  worker: { ...THIS_TREE, deskWorld: RELEASED.deskWorld },
  function: { ...RELEASED, deskWorld: THIS_TREE.deskWorld },
};

/** Edits, retries and replays with new IDs. `sweep` runs the worker. */
async function repair({ world, drafts }: ReturnType<typeof deploy>, sweep: () => Promise<unknown>) {
  for (const dryRun of [drafts.edit, drafts.retry, () => drafts.replay({ newDedupIds: true })]) {
    const draft = await dryRun();
    if (hasWork(draft)) await applyForWorker(world, draft.id);
    for (let minute = 0; minute < 5; minute += 1) await sweep();
  }
}

for (const [situation, { id, policies, expected }] of Object.entries(SITUATIONS))
  for (const [oldPart, mixedCode] of Object.entries(MIXED_DEPLOYMENTS))
    for (const hasSelector of id === '' ? [false] : [false, true]) {
      const subject = `${situation} ${hasSelector ? 'with' : 'without'} a selector`;
      test(`a repair of ${subject} under the ${oldPart} of 0.14.0 loses and repeats no event`, async () => {
        const code = { ...mixedCode };
        const deployment = deploy(code, { onConflict: policies[0], hasSelector });
        const { clock, desk, effects, contextOf, sweep } = deployment.world;
        for (const order of [1, 2, 2]) await deployment.publish(id, order);
        deployment.setOnConflict(policies[1]);
        await repair(deployment, sweep);

        // The team upgrades the deployment, and repeats the repair.
        Object.assign(code, THIS_TREE);
        deployment.setOnConflict(policies[1]);
        await repair(deployment, () =>
          clock.until(sweepPlans(desk, contextOf('desk'))).then(() => clock.advance(60_000)),
        );
        assert.deepEqual(
          effects.toSorted(),
          expected.map((order) => dataOf(id, order)),
        );
      });
    }
