import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withTimeoutSignal } from '#shared/async/time-limit.ts';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { drain } from './drain.ts';
import { drawBacklog, drawLargeBacklog, firstComeMs } from './workload.ts';

const seeds = (count) => Array.from({ length: count }, (_, index) => SEED + index);
/** The broker's latency, and the second for which a delivery waits before it is held. */
const START_MS = 2_000;

test('a random backlog drains at the speed of its handlers, and waiting harms no message', async (t) => {
  const ratios = {};
  for (const seed of seeds(byDepth(120, 2_000))) {
    const backlog = drawBacklog(seed);
    const { violations, tookMs, ratio, hasRejectedPush } = await drain(backlog);
    assert.deepEqual(violations, [], `seed ${seed}: ${violations.join(', ')}`);
    if (backlog.instances === 1 && !hasRejectedPush)
      assert.ok(
        tookMs <= 1.25 * firstComeMs(backlog) + START_MS,
        `seed ${seed} took ${ratio} of the ideal time`,
      );
    (ratios[hasRejectedPush ? 'rejected pushes' : `instances: ${backlog.instances}`] ??= []).push(ratio);
  }
  for (const [name, values] of Object.entries(ratios)) {
    values.sort((left, right) => left - right);
    const [median, p95, max] = [0.5, 0.95, 1].map((share) =>
      values[Math.ceil(share * values.length) - 1].toFixed(2),
    );
    const slow = values.filter((ratio) => ratio > 1.25).length;
    t.diagnostic(
      `${name}, median ${median}, p95 ${p95}, max ${max}, above 1.25: ${slow} of ${values.length}`,
    );
  }
});

test('a random backlog of large messages drains within the deployed byte limit, and uses no attempt', async () => {
  let filledCount = 0;
  for (const seed of seeds(byDepth(10, 200))) {
    const { violations, hasFilledMemory } = await drain(drawLargeBacklog(seed));
    assert.deepEqual(violations, [], `seed ${seed}: ${violations.join(', ')}`);
    if (hasFilledMemory) filledCount += 1;
  }
  assert.ok(filledCount > 0, 'No held message had to wait for memory.');
});

test("the property detects a timeout that counts from a delivery's arrival", async () => {
  for (const seed of seeds(500)) {
    const backlog = drawBacklog(seed);
    const mutate = (consumer, clock) => ({
      ...consumer,
      handler: (message, context) =>
        withTimeoutSignal(clock, backlog.timeoutMs, context.signal, (signal) =>
          consumer.handler(message, { ...context, signal }),
        ),
    });
    if ((await drain(backlog, { mutate })).violations.includes('aborted')) return;
  }
  assert.fail('No backlog had an aborted handler.');
});
