/** A worker rejects a plan with an unknown option, and the deployed worker may be older than the command. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readItems, readPlan } from '#shared/desk/plans/plan.ts';
import { deskWorld } from '#shared/fixtures/desk-world.ts';
import { draftScenario, readStoredInput, RELEASED_KINDS } from './plan-scenarios.ts';

/** The keys that 0.14.0 stores for each scenario. release.check.ts compares the inputs with that release itself. */
const RELEASED_KEYS: Readonly<Record<string, string>> = {
  'dead-letters relaunch': 'consumer force ids maxLateness maxLiveAge rate unordered',
  'dead-letters edit': 'consumer ids newDedupIds rate set unset',
  'dead-letters discard': 'consumer ids rate state',
  'dead-letters restore': 'consumer ids rate state',
  'streams resume': 'keys maxLateness maxLiveAge rate',
  'streams skip': 'keys rate',
  'streams repair': 'keys maxLateness maxLiveAge rate',
  'streams fill': 'data key maxLateness maxLiveAge number rate set',
  'schedules move': 'again earlierBy keys rate',
  'schedules deliver': 'keys rate',
  'schedules cancel': 'keys rate',
  'delayed cancel': 'consumer ids rate where',
  'sagas retry': 'instances maxLateness maxLiveAge rate saga',
  'sagas cancel': 'instances maxLateness maxLiveAge rate saga',
  'sagas settle': 'instances maxLateness maxLiveAge outcome rate saga step',
  'jobs relaunch': 'ids maxLateness maxLiveAge rate role',
  'jobs discard': 'ids rate role',
  replay: 'consumer from maxLateness maxLiveAge rate to unverified',
};

for (const kind of RELEASED_KINDS) {
  test(`a plan of "${kind}" without a new option stores the keys of 0.14.0`, async () => {
    const world = deskWorld();
    const { id } = await draftScenario(world, kind);
    assert.equal(
      Object.keys(await readStoredInput(world, id))
        .toSorted()
        .join(' '),
      RELEASED_KEYS[kind],
    );
  });

  test(`the scenario of "${kind}" does not have its effect without the plan`, async () => {
    const world = deskWorld();
    const { observe, expected } = await draftScenario(world, kind);
    await world.sweep();
    assert.notDeepEqual(await observe(), expected);
  });
}

test('an edit stores another version for an empty ID, so that the worker of 0.14.0 skips it', async () => {
  const world = deskWorld();
  const { desk, ask, list } = world;
  await world.publish('shop', 'tick', { dedupId: '' });
  const { id } = await ask('dead-letters edit', { consumer: 'shop', newDedupIds: true });
  const [item] = await readItems(desk.records, (await readPlan(desk.records, id)).value);
  const deadLetter = await desk.records.get('dead-letters', (await list())[0]!.id);
  assert.equal(item?.version, `empty-id/${deadLetter?.version}`);
});
