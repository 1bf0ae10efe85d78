/** A subscriber's handler gets its context through a proxy, which must behave like a plain object. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stateOf } from '#shared/core/delivery-state.ts';
import { deploy } from '../backlog/deployment.ts';

async function resultInHandler(read) {
  const results = [];
  const { clock, publish } = deploy({
    entry: {},
    handler: () => (_message, context) => void results.push(read(context)),
  });
  publish('17', {});
  await clock.advance(60_000);
  return results;
}

test('a write to a derived context does not change its parent', async () => {
  const results = await resultInHandler((context) => {
    const children = ['a', 'b'].map((item) => Object.assign(Object.create(context), { item }));
    return [...children.map(({ item }) => item), context.item];
  });
  assert.deepEqual(results, [['a', 'b', undefined]]);
});

test("middleware that a handler calls cannot reach the handler's timer", async () => {
  assert.deepEqual(await resultInHandler((context) => stateOf({ ...context }).timer), [undefined]);
});

test('middleware can read the state of a frozen context', async () => {
  assert.deepEqual(await resultInHandler((context) => stateOf(Object.freeze(context)).isDeadLettering), [
    undefined,
  ]);
});
