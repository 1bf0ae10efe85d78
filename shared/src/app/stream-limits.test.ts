import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../core/clock.ts';
import { countsAsAttempt } from '../core/errors.ts';
import type { Context, Handler } from '../core/handler.ts';
import { ack, type Outcome } from '../core/outcome.ts';
import { aContext, aMessage } from '../fixtures/deliveries.ts';
import { virtualClock } from '../testing/virtual-clock.ts';
import { streamLimits } from './stream-limits.ts';

/** Creates limits with one slot and a two-second timeout. Each message gets a 60-second context, as in a sweep. */
function setUp(handle: Handler) {
  const clock = virtualClock();
  const limits = streamLimits(clock, 1, 2_000);
  const starts: Record<string, number> = {};
  const handler = limits.middleware((message, context) => {
    starts[message.id] = clock.monotonic();
    return handle(message, context);
  });
  const run = (id: string, fields: Partial<Context> = {}) =>
    handler({ ...aMessage(id), attributes: { sequence: '1', sequenceKey: id } }, aContext(clock, fields));
  return { clock, limits, starts, run };
}

const isUncountedRetry = (outcome: Outcome): boolean =>
  outcome.kind === 'retry' && !countsAsAttempt(outcome.error);

test("streamLimits queues messages beyond its concurrency, and frees a hung handler's slot at the timeout", async () => {
  const { clock, starts, run } = setUp(async ({ id }) => {
    await sleep(clock, id === 'hung' ? 50_000 : 1_000);
    return ack();
  });
  await clock.until(Promise.all([run('a'), run('hung'), run('b'), run('delayed', { isReturn: true })]));
  await clock.until(Promise.all([run('c'), run('d')]));
  assert.deepEqual(starts, { a: 0, delayed: 0, hung: 1_000, b: 3_000, c: 51_000, d: 52_000 });
});

test('streamLimits aborts a handler after handlerTimeout, which uses an attempt', async () => {
  const { clock, run } = setUp(async (_message, { signal }) => {
    await sleep(clock, 50_000, signal);
    throw new Error('The request was aborted.');
  });
  const { kind, error } = await clock.until(run('a'));
  assert.deepEqual([kind, countsAsAttempt(error), clock.monotonic()], ['retry', true, 2_000]);
});

test('streamLimits does not start a queued message after its signal aborts or stop() is called', async () => {
  const { clock, limits, starts, run } = setUp(async () => (await sleep(clock, 1_000), ack()));
  const lease = new AbortController();
  const outcomes = Promise.all([run('a'), run('b', { signal: lease.signal }), run('c')]);
  lease.abort();
  limits.stop();
  assert.deepEqual((await clock.until(outcomes)).map(isUncountedRetry), [false, true, true]);
  assert.deepEqual(starts, { a: 0 });
});
