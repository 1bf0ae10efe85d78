import assert from 'node:assert/strict';
import { test } from 'node:test';
import { timelineOf } from '../../fixtures/desk-timeline.ts';
import { deskWorld, EDITOR, topicOf } from '../../fixtures/desk-world.ts';
import { stage } from '../../fixtures/saga-harness.ts';
import { memoryGround } from '../../fixtures/saga-stores.ts';
import { defineSaga } from '../../sagas/definition.ts';
import { isParked } from '../../sagas/instance.ts';
import { perform } from '../perform.ts';
import { progressOf } from '../plans/plan.ts';

const trip = defineSaga('trip', { version: 1 }).pivot('flight', { topic: 'flight', do: () => ({}) });
const instances = ['trip/a'];

/** Parks an instance whose participant, the subscriber `airline`, does not reply. */
async function withSilentParticipant() {
  const ground = memoryGround();
  const sagas = stage(ground, [trip], 'shop');
  sagas.start(trip, 'a');
  await sagas.deliver('start');
  while (!isParked(await sagas.instance('trip', 'a'))) await sagas.tick();
  const world = deskWorld();
  const { desk, subscribers } = world;
  const shop = desk.description.functions[0]!;
  const sourceTopic = (await sagas.instance('trip', 'a')).plan[0]!.topic.replace(
    /^flight$/,
    topicOf('flight'),
  );
  const airline = { ...shop, consumer: 'airline', sourceTopic };
  Object.assign(desk.description, { functions: [{ ...shop, kind: 'saga' }, airline] });
  const stores = { ...desk.storesOf(shop), sagas: ground.store };
  Object.assign(desk, { storesOf: () => stores });
  // The orchestrator's clock is ahead of Desk's, so it needs its own deadline.
  subscribers.set(topicOf('shop'), [
    'shop',
    (message) => sagas.handlers.get('saga')!(message, sagas.context('shop')),
  ]);
  const show = () => perform(desk, EDITOR, 'sagas show', { instance: 'trip/a', consumer: 'shop' });
  const linksOfPage = async () =>
    (await show()).view.flatMap((block) => (block.kind === 'links' ? block.links : []));
  return { ...world, sagas, show, linksOfPage };
}

test("a parked instance's page links to its participant's dead letters", async () => {
  const { linksOfPage } = await withSilentParticipant();
  const links = (await linksOfPage()).filter(({ action }) => action === 'dead-letters list');
  assert.deepEqual(
    links.map(({ input }) => input),
    [{ consumer: 'airline' }],
  );
});

test("an unanswered step's page says that the saga continues by itself, until the step replies", async () => {
  const { sagas, show } = await withSilentParticipant();
  const note = /Step flight has not replied, and is still retried/;
  assert.match(JSON.stringify((await show()).view), note);
  await sagas.deliver('do flight #1');
  await sagas.deliver('flight done');
  assert.doesNotMatch(JSON.stringify((await show()).view), note);
});

test("the overview and the instance's page show a late success until its step is settled as undone", async () => {
  const { ask, run, sagas, show, linksOfPage } = await withSilentParticipant();
  const overview = async () => JSON.stringify(await ask('overview'));
  const refusal = await run('sagas settle', {
    consumer: 'shop',
    instances,
    step: 'flight',
    outcome: 'refused',
  });
  assert.equal(progressOf(refusal), '1 done');
  assert.doesNotMatch(await overview(), /is parked/);

  await sagas.deliver('do flight #1');
  await sagas.deliver('flight done');
  assert.match(await overview(), /1 saga instance is parked\. A step succeeded late/);
  assert.deepEqual(timelineOf(await show()).slice(-2), ['Step flight succeeded late', 'Parked']);
  assert.equal(progressOf(await ask('sagas retry', { consumer: 'shop', instances })), 'nothing to do');

  const [settle, ...otherLinks] = await linksOfPage();
  assert.deepEqual(otherLinks, []);
  assert.equal(progressOf(await run(settle!.action, settle!.input)), '1 done');
  assert.doesNotMatch(await overview(), /is parked/);
});
