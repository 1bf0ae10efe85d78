import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { byDepth } from '../../../../shared/src/fixtures/depth.ts';
import { manySubscribers, SIMILAR_NAMES } from '../../../../shared/src/fixtures/many-subscribers.ts';
import { APP_PRELUDE, project } from './fixture.ts';

/** Every topic gets the same IDs, so a shared claim or stream would drop a message. */
const programFor = (names: readonly string[]): string => `${APP_PRELUDE}
  import { until } from ${JSON.stringify(import.meta.resolve('../../until.ts'))};
  const names = ${JSON.stringify(names)};
  const handled = new Set();
  for (const name of names) app.subscribe(name, () => void handled.add(name));
  for (const index of names.slice(0, 99).keys())
    await app.publish('api.v1.published-' + index, {}, { dedupId: 'a', sequenceKey: 'a', sequence: 1 });
  await until(() => handled.size === names.length, 'every subscriber has a message');
  await app.close();
  console.log('version', JSON.parse(process.env.PUBSUB_GUARANTEES).version);`;

async function runUnderDev(t: TestContext, subscribers: object, names: readonly string[]): Promise<string> {
  const shop = project(t, JSON.stringify({ subscribers }), { 'main.mjs': programFor(names) });
  const run = shop.dev('--', process.execPath, '--conditions=source', 'main.mjs');
  assert.equal(await run.ended, 0, run.err());
  return run.err() + run.out();
}

test('dev runs a file of 145 subscribers with long or similar names', async (t) => {
  const subscribers = manySubscribers(145);
  const output = await runUnderDev(t, subscribers, Object.keys(subscribers).slice(0, byDepth(6, 145)));
  assert.match(output, /^version 2$/m);
  assert.doesNotMatch(output, /128 KiB/);
});

test('dev compresses a PUBSUB_GUARANTEES that is too large for Linux, with a warning', async (t) => {
  const output = await runUnderDev(t, manySubscribers(300), SIMILAR_NAMES);
  assert.match(output, /warning: PUBSUB_GUARANTEES exceeds Linux's 128 KiB.*^version 3$/ms);
});
