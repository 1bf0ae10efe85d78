/** A worker rejects a plan with an unknown option, and the deployed worker may be older than the command. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deskWorld } from '#shared/fixtures/desk-world.ts';
import { draftScenario, readStoredInput, KINDS } from './plan-scenarios.ts';

/** The keys that each scenario stores. The previous release's worker must know them all. */
const RELEASED_KEYS: Readonly<Record<string, string>> = {
  'dead-letters relaunch': 'consumer force ids maxLateness maxLiveAge rate state unordered',
  'dead-letters edit': 'consumer ids newDedupIds rate set unset',
  'dead-letters erase': 'ids rate where',
  'dead-letters discard': 'consumer ids rate state',
  'dead-letters restore': 'consumer ids rate state',
  'streams resume': 'keys maxLateness maxLiveAge rate',
  'streams skip': 'force keys rate',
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
  erase: 'ids rate where',
  replay: 'consumer from maxLateness maxLiveAge newDedupIds rate to unverified',
};

for (const kind of KINDS) {
  test(`a plan of "${kind}" stores only options that the previous release knows`, async () => {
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
