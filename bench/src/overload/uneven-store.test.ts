import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../../../shared/src/core/clock.ts';
import { randomFrom } from '../../../shared/src/testing/engine/random.ts';
import { deployConsumer } from './consumer.ts';
import { deployReadyMade } from './deployment.ts';
import { isWithin, type Period } from './incidents.ts';
import type { StoreCall } from './limited-store.ts';
import { fullScale } from './scale.ts';
import { steppedClock } from './stepped-clock.ts';
import { inStreams, type Traffic } from './workloads.ts';

const INCIDENT = { from: 20, to: 65 };

type Run = {
  incidents: Period[];
  /** The range of the store's latency after the first incident, at any load. */
  latencyMs: { min: number; max: number };
  attributesOf: Traffic['attributesOf'];
  messagesPerSecond: number;
  instances: number;
};

/** Returns the backlog two minutes after the last incident, in seconds of traffic. */
async function backlogAfter({ incidents, latencyMs, attributesOf, messagesPerSecond, instances }: Run) {
  const [clock, random] = [steppedClock(), randomFrom(1)];
  const latencyAt = (second: number) => {
    if (incidents.some((incident) => isWithin(incident, second))) return 10_000 + random.upTo(4_000);
    return second < INCIDENT.from ? 15 : latencyMs.min + random.upTo(latencyMs.max - latencyMs.min);
  };
  const store: StoreCall = (apply) => sleep(clock, latencyAt(clock.monotonic() / 1_000)).then(apply);
  const { service, send, counts, forwardedAtSecond } = await deployConsumer(
    (services) => deployReadyMade('fifo', services),
    attributesOf,
    { clock, store, scale: fullScale(random) },
  );
  service.lowerMaxInstances(instances);
  for (let second = 0; second < incidents.at(-1)!.to + 120; second += 1) {
    for (let index = 0; index < messagesPerSecond; index += 1) send(random.upTo(1_000));
    await clock.advanceOneSecond();
  }
  return (counts.sent - forwardedAtSecond.size) / messagesPerSecond;
}

test('busy streams catch up within two minutes if a store with spare capacity stays uneven after an incident', async () => {
  const seconds = await backlogAfter({
    incidents: [INCIDENT],
    latencyMs: { min: 0, max: 2_000 },
    attributesOf: inStreams(200),
    messagesPerSecond: 20,
    instances: 20,
  });
  assert.ok(seconds < 10, `The backlog has ${seconds} seconds of traffic.`);
});

test('a few instances catch up within two minutes if a second incident looks like a relapse', async () => {
  const seconds = await backlogAfter({
    incidents: [INCIDENT, { from: 150, to: 195 }],
    latencyMs: { min: 600, max: 1_600 },
    attributesOf: (index) => ({ sequenceKey: `order-${index >> 1}`, sequence: String(1 + (index % 2)) }),
    messagesPerSecond: 15,
    instances: 4,
  });
  assert.ok(seconds < 10, `The backlog has ${seconds} seconds of traffic.`);
});
