import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../../../shared/src/core/clock.ts';
import { randomFrom } from '../../../shared/src/testing/engine/random.ts';
import { deployReadyMade, VARIABLES } from './deployment.ts';
import { PushSubscription } from './push-subscription.ts';
import { fullScale } from './scale.ts';
import { steppedClock } from './stepped-clock.ts';

const FAILING_COUNT = 5_000;
const HEALTHY_COUNT = 600;

test('5,000 messages that always fail by their own fault delay no healthy message by a minute', async (t) => {
  const clock = steppedClock();
  const scale = fullScale(randomFrom(1));
  const [waitsMs, deadLetters] = [[], new Set()];
  async function publish({ topic, data }) {
    const text = String(data);
    if (topic === VARIABLES.DEAD_LETTER_TOPIC) deadLetters.add(text);
    else if (text.startsWith('failing')) throw new TypeError('This message cannot be forwarded.');
    else waitsMs.push(clock.now() - Number(text));
    return 'id';
  }
  const store = async (call) => sleep(clock, 20).then(call);
  const service = await deployReadyMade('dedup', { clock, publisher: { publish }, store, scale });
  const subscription = new PushSubscription(
    clock,
    (push) => service.request((each) => each.push(push)),
    scale,
  );

  for (let second = 0; second < HEALTHY_COUNT; second += 1) {
    if (second === 60)
      for (let index = 0; index < FAILING_COUNT; index += 1) subscription.publish(`failing ${index}`, {});
    subscription.publish(String(clock.now()), {});
    await clock.advanceOneSecond();
  }
  for (let second = 0; second < 3 * 3_600; second += 1) await clock.advanceOneSecond();
  t.diagnostic(`The longest wait is ${Math.max(...waitsMs)} ms.`);
  assert.deepEqual([waitsMs.length, deadLetters.size], [HEALTHY_COUNT, FAILING_COUNT]);
  assert.ok(Math.max(...waitsMs) < 60_000, `A healthy message waited ${Math.max(...waitsMs)} ms.`);
});
