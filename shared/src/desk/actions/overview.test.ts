import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../../core/clock.ts';
import { deskWorld, EDITOR } from '../../fixtures/desk-world.ts';
import { notReadableError } from '../core/deployment.ts';
import { perform } from '../perform.ts';

test('the overview fails if Desk has no permission to read the subscriptions', async () => {
  const { desk, clock } = deskWorld();
  const cloud = new Proxy(desk.cloud, { get: () => () => Promise.reject(notReadableError('denied')) });
  const description = { ...desk.description, functions: desk.description.functions.slice(1) };
  const { exitCode, view } = await clock.until(
    perform({ ...desk, cloud, description }, EDITOR, 'overview', {}),
  );
  assert.match(JSON.stringify(view), /could not read the subscriptions/);
  assert.equal(exitCode, 1);
});

test("the overview shows a dead letter in the problem list and in its consumer's row", async () => {
  const world = deskWorld();
  const { desk, clock } = world;
  await world.publish('dead', 'a');
  const { view } = await clock.until(perform(desk, EDITOR, 'overview', {}));
  assert.partialDeepStrictEqual(view, [
    { links: [{ text: '1 dead letter needs a decision.' }] },
    { layout: 'topology', rows: [[{ text: '1 dead letter', action: 'dead-letters list' }]] },
  ]);
});

test('the overview waits for only one timeout if a store does not respond', async () => {
  const { desk, clock } = deskWorld();
  const count = () => sleep(clock, 10_000).then(() => Promise.reject(new Error('no answer')));
  const startMs = clock.now();
  const { view } = await clock.until(
    perform({ ...desk, records: { ...desk.records, count } }, EDITOR, 'overview', {}),
  );
  assert.match(JSON.stringify(view), /Desk could not read the dead letters/);
  assert.doesNotMatch(JSON.stringify(view), /No problems/);
  assert.equal(clock.now() - startMs, 10_000);
});
