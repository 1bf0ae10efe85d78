import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineSaga } from '../../sagas/definition.ts';
import { deskWorld, topicOf } from '../../testing/desk-world.ts';
import { memoryGround } from '../../testing/saga-ground.ts';
import { stage } from '../../testing/saga-stage.ts';

const trip = defineSaga('trip', { version: 1 })
  .pivot('flight', { topic: 'flight', do: () => ({}) })
  .retriable('ticket', { topic: 'ticket', do: () => ({}) });

test('parked instances are listed, retried and settled; past its pivot a cancel is too late', async () => {
  const ground = memoryGround();
  const sagas = stage(ground, [trip], 'shop');
  sagas.refusing.add('ticket');
  for (const id of ['a/1', 'b']) sagas.start(trip, id);
  await sagas.flow();
  const { desk, subscribers, ask, run } = deskWorld();
  Object.assign(desk.description.functions[0]!, { kind: 'saga' });
  const stores = { ...desk.storesOf(desk.description.functions[0]!), sagas: ground.store };
  Object.assign(desk, { storesOf: () => stores });
  subscribers.set(topicOf('shop'), ['shop', sagas.handlers.get('saga')!]);
  const parked = async () =>
    (await ask<{ instances: { name: string }[] }>('sagas list')).instances.map(({ name }) => name).toSorted();
  const notesOf = async (name: string, input: object) =>
    (await run(name, input)).items.map(({ status, note }) => `${status}: ${note}`);

  assert.deepEqual(await parked(), ['trip/a/1', 'trip/b']);
  const overview = async () => JSON.stringify(await ask('overview'));
  assert.match(await overview(), /"Sagas of shop are parked"/);
  const instances = ['trip/a/1'];
  assert.deepEqual(await notesOf('sagas cancel', { instances }), [
    'changed: the orchestrator answered tooLate',
  ]);
  assert.deepEqual(await notesOf('sagas settle', { instances, step: 'ticket', outcome: 'done' }), [
    'done: the orchestrator answered settled',
  ]);
  sagas.refusing.clear();
  assert.deepEqual(await notesOf('sagas retry', { saga: 'trip' }), [
    'done: the orchestrator answered retried',
  ]);
  await sagas.flow();
  assert.doesNotMatch(await overview(), /are parked/);
  assert.deepEqual(
    [await parked(), await sagas.effect('ticket', 'b'), await sagas.effect('ticket', 'a/1')],
    [[], 1, 0],
  );
});
