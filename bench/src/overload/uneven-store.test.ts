import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../../../shared/src/core/clock.ts';
import { randomFrom } from '../../../shared/src/testing/engine/random.ts';
import { deployConsumer } from './consumer.ts';
import { deployReadyMade } from './deployment.ts';
import { isWithin } from './incidents.ts';
import type { StoreCall } from './limited-store.ts';
import { fullScale } from './scale.ts';
import { steppedClock } from './stepped-clock.ts';
import { inStreams } from './workloads.ts';

const INCIDENT = { from: 20, to: 65 };
const MESSAGES_PER_SECOND = 20;

test('busy streams catch up within two minutes if a store with spare capacity stays uneven after an incident', async () => {
  const [clock, random] = [steppedClock(), randomFrom(1)];
  const latencyMs = (second: number) => {
    if (isWithin(INCIDENT, second)) return 10_000 + random.upTo(4_000);
    return second < INCIDENT.from ? 15 : random.upTo(2_000);
  };
  const store: StoreCall = (apply) => sleep(clock, latencyMs(clock.monotonic() / 1_000)).then(apply);
  const { send, counts, forwardedAtSecond } = await deployConsumer(
    (services) => deployReadyMade('fifo', services),
    inStreams(200),
    { clock, store, scale: fullScale(random) },
  );
  for (let second = 0; second < INCIDENT.to + 120; second += 1) {
    for (let index = 0; index < MESSAGES_PER_SECOND; index += 1) send(random.upTo(1_000));
    await clock.advanceOneSecond();
  }
  const backlog = counts.sent - forwardedAtSecond.size;
  assert.ok(backlog < 10 * MESSAGES_PER_SECOND, `The backlog has ${backlog} messages.`);
});
